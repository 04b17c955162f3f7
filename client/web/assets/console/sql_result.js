// The result of an SQL statement or of a query: as a table, as CSV, or as an error at its position.
import { h } from "./dom.js";
import { counted, toHex, whole } from "./format.js";
import { card, table } from "./widgets.js";

/**
 * A blob is an array of bytes or has `hex`. `digits` is an integer that a number would round.
 * @typedef {null | boolean | number | string | number[] | {hex?: string, digits?: string}} Value
 * @typedef {{columns: string[], rows: Value[][], summary: string, warning?: string}} Result
 */

const SHOWN_ROWS = 1000;
const SHOWN_CHARACTERS = 500;
const EXCERPT_CHARACTERS = 60;

/** @param {string} text */
export function parseExactly(text) {
  return JSON.parse(text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|-?\d[\d.eE+-]{15,}/g,
    (token) => (/^-?\d+$/.test(token) ? `{"digits":"${token}"}` : token)));
}

/** @param {Value} value */
const isNumber = (value) =>
  typeof value === "number" || (value instanceof Object && "digits" in value);

/** @param {Value} value */
function textOf(value) {
  if (Array.isArray(value)) return `x'${toHex(Uint8Array.from(value))}'`;
  if (value instanceof Object) return value.digits || `x'${value.hex}'`;
  return value === null ? "" : String(value);
}

/** @param {Value} value */
function csvField(value) {
  if (typeof value !== "string") return textOf(value);
  // A spreadsheet would run such a text as a formula, also in quotes.
  const text = /^(\s*[=+\-@]|[\t\r])/.test(value) ? `'${value}` : value;
  // Where fields end at semicolons or tabs, a formula could begin behind one.
  return /^$|[",;\t\r\n]/.test(text) ? `"${text.replace(/"/g, '""')}"` : text;
}

/** @param {Result} result */
function download({ columns, rows }) {
  const lines = [columns, ...rows].map((row) => `${row.map(csvField).join(",")}\r\n`);
  // Excel needs the byte-order mark to read UTF-8.
  const href = URL.createObjectURL(new Blob(["\ufeff", ...lines], { type: "text/csv" }));
  h("a", { href, download: "result.csv" }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/** @param {Value} value */
function cellOf(value) {
  if (value === null) return h("span.muted", {}, "NULL");
  const text = textOf(value);
  return h("span.cell", {}, text.slice(0, SHOWN_CHARACTERS),
    text.length > SHOWN_CHARACTERS && h("span.muted", {}, `… (${whole(text.length)} characters)`));
}

/** @param {Result} result */
export function resultCard(result) {
  const { columns, rows, summary, warning } = result;
  if (!columns.length) return h("p.note", { role: "status" }, summary);
  const shown = rows.slice(0, SHOWN_ROWS);
  // table() removes the first > of a title.
  const titles = columns.map((name, i) =>
    (name.includes(">") || shown.some((row) => isNumber(row[i])) ? `>${name}` : name));
  const count = counted(rows.length, "row") +
    (rows.length > SHOWN_ROWS ? `, of which the first ${whole(SHOWN_ROWS)} are shown` : "");
  return card("Result", [h("span", { role: "status" }, `${count}. ${summary}`),
    h("button.compact", { type: "button", onclick: () => download(result) }, "Download CSV")],
  h("div.stack", {}, warning && h("p.note.warn", {}, warning),
    table(titles, shown.map((row, i) => [i, ...row.map(cellOf)]), "No rows.")));
}

/**
 * Shows the error with the place that it means, and selects that place in the control.
 * @param {string} message
 * @param {HTMLInputElement | HTMLTextAreaElement} control
 * @param {string} text What the control held when it was sent.
 * @param {number} offset In bytes of UTF-8.
 */
export function errorAt(message, control, text, offset) {
  const head = new TextDecoder("utf-8", { ignoreBOM: true })
    .decode(new TextEncoder().encode(text).slice(0, offset));
  const [, space, word] = /^(\s*)([\p{L}\p{N}_]+|.?)/u.exec(text.slice(head.length)) || [];
  const start = head.length + space.length;
  const lines = text.slice(0, start).split("\n");
  const before = lines[lines.length - 1];
  const [after] = text.slice(start + word.length).split("\n");
  if (control.value === text) {
    control.focus();
    control.setSelectionRange(start, start + word.length);
  }
  return h("div.note.bad", { role: "alert" },
    h("p", {}, `Line ${lines.length}, column ${[...before].length + 1}: ${message}`),
    h("code.excerpt", {}, before.slice(-EXCERPT_CHARACTERS), h("mark", {}, word || " "),
      after.slice(0, EXCERPT_CHARACTERS)));
}
