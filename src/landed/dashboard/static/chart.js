// The chart of attempts over time: stacked bars in SVG, with the same numbers in a table.

import { h, svg } from "./parts.js";
import { redraw } from "./items.js";

const SERIES = { failed: "Failed", unknown: "Unknown", accepted: "Accepted", succeeded: "Succeeded" }; // from the baseline up
const PERIODS = { "15m": "15 minutes", "1h": "hour", "6h": "6 hours", "24h": "24 hours", "7d": "7 days" };
const number = (value) => value.toLocaleString("en");
const compact = new Intl.NumberFormat("en", { notation: "compact" });

/** Return the lowest round number that is even and not below the value. */
function ceiling(value) {
  const unit = 10 ** Math.max(0, Math.floor(Math.log10(value / 2)));
  return [2, 4, 6, 8, 10, 12, 16, 20].map((factor) => factor * unit).find((one) => one >= value);
}

/** Draw the chart. A click on a bar calls choose(since, until). */
export function drawChart(figure, { steps, step_s: stepS, period }, scope, choose) {
  const total = (name) => steps.reduce((sum, step) => sum + (step[name] ?? 0), 0);
  const names = Object.keys(SERIES).filter((name) => name !== "accepted" || total(name));
  const shown = names.toReversed();
  const top = ceiling(Math.max(2, ...steps.map((step) => names.reduce((sum, name) => sum + (step[name] ?? 0), 0))));
  const label = (at) => new Date(at).toLocaleString("en-GB", { weekday: period === "7d" ? "short" : undefined, hour: "2-digit", minute: "2-digit" });
  const describe = (of) => shown.map((name) => `${number(of(name))} ${name}`).join(", ");
  const title = `Attempts in the last ${PERIODS[period]}`;
  const stepName = stepS === 60 ? "minute" : stepS < 3600 ? `${stepS / 60} minutes` : `${stepS / 3600} hours`;

  const bar = (step, x) => {
    let y = 100;
    const parts = names.filter((name) => step[name]).map((name) => {
      const height = Math.max(1.5, (100 * step[name]) / top); // one failure among thousands stays visible
      y -= height;
      return svg("rect", { class: name, x: x + 0.14, width: 0.72, y, height });
    });
    return svg("g", { click: () => choose(new Date(step.at), new Date(Date.parse(step.at) + stepS * 1000)) },
      svg("title", {}, `${label(step.at)}: ${describe((name) => step[name] ?? 0)}`), svg("rect", { class: "column", x, width: 1, y: 0, height: 100 }), parts);
  };
  const table = h("table", { class: "grid" },
    h("thead", {}, h("tr", {}, h("th", { scope: "col" }, "From"), shown.map((name) => h("th", { scope: "col", class: "number" }, SERIES[name])))),
    h("tbody", {}, steps.toReversed().map((step) => h("tr", {}, h("th", { scope: "row" }, label(step.at)), shown.map((name) => h("td", { class: "number" }, number(step[name] ?? 0)))))));
  const [wasOpen, scrolled] = [figure.querySelector("details")?.open, figure.querySelector(".scroll")?.scrollTop];
  redraw(figure, [
    h("figcaption", {},
      h("h2", {}, h("b", {}, title), h("small", {}, `${scope}, per ${stepName}`)),
      h("ul", { class: "legend" }, shown.map((name) => h("li", { class: name }, h("b", {}, number(total(name))), ` ${name}`)))),
    h("div", { class: "plot" },
      h("div", { class: "y", "aria-hidden": "true" }, [top, top / 2, 0].map((value) => h("span", {}, compact.format(value)))),
      svg("svg", { viewBox: `0 0 ${steps.length} 100`, preserveAspectRatio: "none", role: "img", "aria-label": `${title}: ${describe(total)}` },
        [0, 50, 100].map((y) => svg("line", { x1: 0, x2: steps.length, y1: y, y2: y })), steps.map(bar)),
      h("div", { class: "x", "aria-hidden": "true" }, [0, 1, 2].map((third) => h("span", {}, label(steps[Math.round((third * steps.length) / 3)].at))), h("span", {}, "now"))),
    h("details", { open: wasOpen }, h("summary", { "data-focus": "numbers" }, "Show as a table"),
      h("div", { class: "scroll", tabindex: 0, role: "region", "aria-label": title, "data-focus": "table" }, table)),
  ]);
  figure.querySelector(".scroll").scrollTop = scrolled ?? 0;
}
