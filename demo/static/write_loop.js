// Draws the attempts of one transfer, and counts the arms of the write loop. The traces come from demo/faults.py.

import { $, h } from "./parts.js";
import { details, step } from "./trip.js";

const RESULTS = {
  committed: { text: "Committed", tone: "good" },
  unknown: { text: "No response", detail: "the outcome is unknown", tone: "lost" },
  conflict: { text: "Conflict", detail: "a version has moved", tone: "bad" },
  taken: { text: "The sequence is taken", tone: "bad" },
  failed: { text: "Failed", tone: "bad" },
};

/** The arms: a short name, a description, and the test for an entry of a trace. */
const ARMS = [
  ["", "writes were committed and acknowledged", (entry) => entry.step === "result" && entry.result === "committed"],
  ["own event found", "times, a replica read the log and recognized the transfer's own event", (entry) => entry.step === "found"],
  ["no response from the log", "writes got no response from the log", (entry) => entry.step === "result" && entry.result === "unknown"],
  ["held sequence", "of those were sent again with the same sequence", (entry) => entry.isHeld],
  ["", "of those found their own event, and were not sent again", (entry) => entry.step === "found" && entry.followsUnknown],
  ["another owner", "of those found that another transfer owns their sequence", (entry) => entry.step === "sibling"],
  ["conflict", "writes met a conflict", (entry) => entry.step === "result" && entry.result === "conflict"],
  ["new sequence", "writes took a new sequence, because another transfer had used theirs", (entry) => entry.isDerived],
  ["result remembered", "retries were answered from the replica's memory of recent requests", (entry) => entry.isRemembered],
  ["killed", "requests were cut off by a kill, so their last steps are missing", (entry) => entry.isCutOff],
];

/** Marks what only the earlier entries of the same request reveal. */
function annotate(trace) {
  let request = {};
  return trace.map((entry, index) => {
    if (entry.step === "request") request = {};
    const { write, result, found } = request;
    request[entry.step] = entry;
    const isRetry = entry.step === "write" && write !== undefined;
    const followsUnknown = result?.result === "unknown";
    return {
      ...entry,
      followsUnknown,
      isHeld: isRetry && followsUnknown && write.sequence === entry.sequence,
      isDerived: isRetry && write.sequence !== entry.sequence,
      isCutOff: entry.step !== "response" && trace[index + 1]?.step === "request",
      isRemembered: entry.isReplayed && !found,
    };
  });
}

function describe(entry, index) {
  switch (entry.step) {
    case "request": return { text: index ? "Retry" : "Transfer", detail: `to ${entry.replica}` };
    case "write": return { ends: "bank", text: `Sequence ${entry.sequence}${entry.isHeld ? " (held)" : entry.isDerived ? " (new)" : ""},`, detail: `expects versions ${entry.versions.join(" and ")}` };
    case "result": return { ends: "bank", back: true, ...RESULTS[entry.result] };
    case "late": return { tone: "note", text: "The delayed write arrives,", detail: entry.result === "committed" ? "and commits" : "and does not commit" };
    case "sibling": return { ends: "bank", back: true, text: `A read finds sequence ${entry.sequence}`, detail: "with another event id" };
    case "found": return { ends: "bank", back: true, tone: "good", text: "A read finds our event id", detail: `at version ${entry.version}` };
    default: return {
      back: true, text: String(entry.status), tone: entry.isLost ? "lost" : entry.status === 200 ? "good" : "bad",
      detail: entry.isLost ? "the response is lost" : entry.isRemembered ? "the remembered result" : entry.isReplayed ? "the original result" : null,
    };
  }
}

/** Shows the section on the write loop. `traces` has a list of entries for each transfer. */
export function showWriteLoop(traces) {
  const transfers = traces.map(annotate);
  const draw = () => $("trip").replaceChildren(...transfers[$("chosen").selectedIndex].map(describe).map(step));
  $("chosen").replaceChildren(...transfers.map((trace, index) => {
    const arms = trace.flatMap((entry) => ARMS.filter(([name, , test]) => name && test(entry)).map(([name]) => name));
    return h("option", {}, `${index + 1}: ${arms.join(", ") || "committed at once"}`);
  }));
  $("chosen").onchange = draw;
  draw();
  $("arms").replaceChildren(...details(ARMS.map(([, text, test]) => [String(transfers.flat().filter(test).length), text])));
  $("loop").hidden = false;
}
