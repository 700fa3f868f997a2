// Parts that show an event, a job, an effect or a publication. Stored text only ever becomes a text node.

import { $, get, h, showHeader, waitForRelease } from "./parts.js";

export const KINDS = { event: "Event", job: "Job", effect: "Effect", publication: "Publication" };
export const STATES = {
  running: "Running", waiting: "Waiting", retrying: "Retrying", accepted: "Accepted", unknown: "Unknown", failed: "Failed", rejected: "Rejected",
  succeeded: "Succeeded", cancelled: "Cancelled", given_up: "Given up, outcome unknown", quarantined: "Quarantined", ignored: "Ignored",
};
export const REFRESH_MS = 5_000;

export const state = (name, label = STATES[name]) => h("span", { class: `state ${name}` }, label);
export const stateOf = (item) => (item.is_contradicted ? state("unknown", `${STATES[item.state]}, but reported as executed`) : state(item.state));
export const count = (number, max) => `${number.toLocaleString("en")}${number >= max ? "+" : ""}`;
export const link = (filters) => `activity?${new URLSearchParams(filters)}`;

/** Load a page's data and fill in the header. Show the error and return null if that fails. */
export async function load(path, title) {
  try {
    const data = await get(path);
    await waitForRelease();
    showHeader(data);
    document.title = `${title}, ${data.app}`;
    $("lost").hidden = true;
    return data;
  } catch (error) {
    const messages = { 400: `The filter is invalid: ${error.message}`, 403: "You are not logged in. Reload the page." };
    $("lost").textContent = messages[error.status] ?? "No connection to the server. This page may be out of date. It updates when the connection returns.";
    $("lost").hidden = false;
    return null;
  }
}

const findControl = (place, name) => place.querySelector(`[data-focus="${CSS.escape(name)}"]`);

/** Return the functions that open and close a modal dialog. Closing returns the focus to the control that
 *  opened it, even if a refresh has replaced that control, or else to `getFallback()`.
 *  Nothing waits for the "close" event, because it can arrive after the user's next keys. */
export function modal(dialog, getFallback, onClose = () => {}) {
  let opener;
  const open = (name = document.activeElement.dataset.focus) => {
    opener = name;
    dialog.showModal();
  };
  const close = () => {
    if (!dialog.open) return;
    dialog.close();
    onClose();
    const isLost = document.activeElement === document.body || dialog.contains(document.activeElement);
    (findControl(document, opener ?? "") ?? (isLost ? getFallback() : null))?.focus({ preventScroll: true });
  };
  dialog.addEventListener("cancel", close);
  return { open, close };
}

/** Replace an element's children, and move the focus to the new child that has the same data-focus. */
export function redraw(element, children) {
  const focused = element.contains(document.activeElement) && document.activeElement.dataset.focus;
  element.replaceChildren(...children);
  if (focused) findControl(element, focused)?.focus({ preventScroll: true });
}
