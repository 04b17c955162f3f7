// Numbers, times and bytes as text.
import { h, textNodes } from "./dom.js";

const WHOLE = new Intl.NumberFormat("en-US", { maximumFractionDigits: 0 });
const COMPACT = new Intl.NumberFormat("en-US", {
  notation: "compact",
  maximumSignificantDigits: 3,
});

export const NONE = "–";

/**
 * "1,234".
 * @param {number} number
 */
export const whole = (number) => WHOLE.format(number);

/**
 * "1.23K".
 * @param {number} number
 */
export const compact = (number) => COMPACT.format(number);

/**
 * "3 stores".
 * @param {number} number
 * @param {string} noun
 */
export const counted = (number, noun) => `${whole(number)} ${noun}${number === 1 ? "" : "s"}`;

/** @param {string} text */
export const sentence = (text) => text.charAt(0).toUpperCase() + text.slice(1);

/**
 * "1.5 MiB".
 * @param {number} bytes
 */
export function size(bytes) {
  const unit = Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return unit ? `${(bytes / 1024 ** unit).toFixed(1)} ${" KMGTP"[unit]}iB` : `${bytes} B`;
}

/** @param {number | null} ms */
export function latency(ms) {
  if (ms === null) return NONE;
  return ms >= 1000 ? `${compact(ms / 1000)} s` : `${Number(ms.toPrecision(2))} ms`;
}

/**
 * "42 s", "3 min".
 * @param {number} ms
 */
export function duration(ms) {
  const seconds = Math.max(0, Math.floor(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  if (seconds < 2 * 3600) return `${Math.floor(seconds / 60)} min`;
  if (seconds < 2 * 86400) return `${Math.floor(seconds / 3600)} h`;
  return `${Math.floor(seconds / 86400)} d`;
}

/**
 * Local time of day.
 * @param {number} ms
 */
export const clock = (ms) => new Date(ms).toTimeString().slice(0, 8);

/** @param {Uint8Array} bytes */
export function toHex(bytes) {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/**
 * Takes spaces and a leading 0x. Throws if it is not hexadecimal.
 * @param {string} text
 */
export function fromHex(text) {
  const digits = text.replace(/^\s*0x|\s/gi, "");
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) {
    throw new Error("Hex needs two digits, 0 to 9 or a to f, for each byte.");
  }
  return Uint8Array.from({ length: digits.length / 2 }, (_, i) =>
    parseInt(digits.slice(2 * i, 2 * i + 2), 16));
}

/**
 * The bytes of what was typed.
 * @param {string} text
 * @param {boolean} isHex
 */
export const toBytes = (text, isHex) => (isHex ? fromHex(text) : new TextEncoder().encode(text));

/**
 * Null if the bytes are not UTF-8.
 * @param {Uint8Array} bytes
 */
export function toText(bytes) {
  try {
    return new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
  } catch (error) {
    return null;
  }
}

/**
 * Any bytes as text, cut after `limit` characters. If they are not UTF-8, all beyond ASCII are
 * escapes.
 * @param {Uint8Array} bytes
 * @param {number} limit
 * @param {string} kept Control characters that stay as they are.
 */
export function bytesToNodes(bytes, limit, kept = "") {
  const text = toText(bytes);
  const more = (text === null ? bytes : text).length > limit ? [h("span.escape", {}, "…")] : [];
  if (text !== null) return [...textNodes(text.slice(0, limit), kept), ...more];
  const runs = Array.from(bytes.subarray(0, limit), (byte) => String.fromCharCode(byte))
    .join("").split(/([\x80-\xff]+)/);
  const escaped = (/** @type {string} */ run) =>
    [...run].map((byte) => `\\x${byte.charCodeAt(0).toString(16)}`).join("");
  const nodes = runs.flatMap((run, i) =>
    (i % 2 ? [h("span.escape", {}, escaped(run))] : textNodes(run, kept)));
  return [...nodes, ...more];
}

/**
 * Offsets, hex and ASCII, 16 bytes a line.
 * @param {Uint8Array} bytes
 */
export function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const digits = toHex(line).replace(/../g, "$& ").padEnd(48);
    const letters = String.fromCharCode(...line).replace(/[^ -~]/g, ".");
    lines.push(`${at.toString(16).padStart(6, "0")}  ${digits} ${letters}`);
  }
  return lines.join("\n");
}

/**
 * Null if the text is not JSON. It is not converted to values and back, which would round long
 * numbers and drop repeated members.
 * @param {string} text
 */
export function indentJson(text) {
  try {
    JSON.parse(text);
  } catch (error) {
    return null;
  }
  let depth = 0;
  const newLine = () => "\n" + "  ".repeat(Math.min(depth, 20));
  return text.replace(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|[{}[\],:]|\s+/g, (token) => {
    if (token === "{" || token === "[") {
      depth += 1;
      return token + newLine();
    }
    if (token === "}" || token === "]") {
      depth -= 1;
      return newLine() + token;
    }
    if (token === ",") return token + newLine();
    return token === ":" ? ": " : token.trim();
  });
}
