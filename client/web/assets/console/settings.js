// The view Settings: the options that can change at runtime.
import { request } from "./api.js";
import { h, input, patch, select } from "./dom.js";
import { model } from "./model.js";
import {
  action, badge, card, facts, field, linkTo, openDialog, table, toast, valueOf,
} from "./widgets.js";

/** @typedef {import("./model.js").Option} Option */

/** @param {Option} option */
const urlOf = (option) => `api/options/${encodeURIComponent(option.name)}`;

/** @param {Option} option */
function openEditor(option) {
  const isSwitch = ["true", "false"].includes(option.default);
  const value = isSwitch
    ? select({ name: "value" }, [["true", "true"], ["false", "false"]])
    : input({ name: "value", class: "mono" });
  value.value = option.value;
  openDialog(option.name, [
    h("p", {}, option.description),
    facts([["Now", valueOf(option.value)], ["Default", valueOf(option.default)]]),
    field("New value", value),
  ], "Apply", async () => {
    const { changed } = await request("PUT", urlOf(option), { value: value.value.trim() });
    toast(changed.length ? `${option.name} is ${changed[0].value}.` : "Nothing changed.");
  });
}

/** @param {Option} option */
function openReset(option) {
  openDialog(`Reset ${option.name}`,
    [facts([["Now", valueOf(option.value)], ["Then", valueOf(option.default)]])], "Reset",
    () => request("DELETE", urlOf(option)));
}

/** @param {Option[]} options */
function optionTable(options) {
  return table(["Option", "Value", "Default", ">Change"], options.map((option) => [
    option.name,
    h("div.prose", {}, h("code.strong", {}, option.name),
      h("p.muted.small", {}, option.description)),
    h("div.row", {}, valueOf(option.value), option.is_set && badge("info", "set")),
    h("span.muted", {}, valueOf(option.default)),
    h("span.chips", {},
      option.is_set && action("Reset…", "admin", () => openReset(option), { about: option.name }),
      action("Edit…", "admin", () => openEditor(option), { about: option.name })),
  ]), model.options.length ? "No option matches." : "PD has not reported its options.");
}

/** @returns {import("./widgets.js").View} */
export function settingsView() {
  const filter = input({ type: "search", placeholder: "Filter", "aria-label": "Filter options" });
  const onlySet = input({ type: "checkbox", onchange: update });
  const options = h("div");
  filter.oninput = () => {
    history.replaceState(null, "", linkTo("settings", { filter: filter.value }));
    update();
  };

  function update() {
    const words = filter.value.toLowerCase().split(/\s+/);
    patch(options, optionTable(model.options.filter((option) => {
      const text = `${option.name} ${option.description}`.toLowerCase();
      return words.every((word) => text.includes(word)) && (option.is_set || !onlySet.checked);
    })));
  }

  const root = h("div.stack", {}, h("h1.visually-hidden", {}, "Settings"),
    card("Options", [h("label.check", {}, onlySet, "Only those set"), filter], options));
  return { root, update, navigate: ({ query }) => (filter.value = query.get("filter") || "") };
}
