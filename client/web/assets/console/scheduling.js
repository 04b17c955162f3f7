// The view Scheduling: operators that run, wait and have ended, and the schedulers that make them.
import { request } from "./api.js";
import { h, patch, select } from "./dom.js";
import { NONE, duration, sentence, whole } from "./format.js";
import { model } from "./model.js";
import {
  action, badge, card, field, openDialog, regionLink, regionLinks, table, toast,
} from "./widgets.js";

/** @typedef {import("./model.js").Operator} Operator */
/** @typedef {import("./model.js").Scheduler} Scheduler */

const MAX_OPERATORS_SHOWN = 100;
/** @type {Record<string, string>} */
const TONES = { running: "info", done: "ok", "timed out": "bad", cancelled: "warn" };

/** @param {Operator} op */
function stepsOf(op) {
  if (op.status !== "running") return h("span.muted", {}, op.steps.join("; ") || NONE);
  return h("ol.steps", {}, op.steps.map((step, i) => {
    const state = i < op.steps_done ? "done" : i === op.steps_done ? "now" : "next";
    return h(`li.${state}`, {}, h("span.state", {}, state), step);
  }));
}

/** @param {Operator} op */
function cancelButton({ id, region, name }) {
  const cancel = () => openDialog(`Cancel the operator of region ${region}`,
    [h("p", {}, "The steps that are done are not rolled back.")], "Cancel operator",
    () => request("POST", `api/regions/${region}/cancel-operator`, { operator: id }));
  return action("Cancel…", "admin", cancel, { about: `${name} of region ${region}` });
}

/** @param {Operator[]} operators @param {number} nowMs By PD's clock. @param {string} ifEmpty */
export function operatorTable(operators, nowMs, ifEmpty) {
  const titles = ["Region", "Operator", "Reason", "Steps", "State", ">Began"];
  return table(titles, operators.slice(0, MAX_OPERATORS_SHOWN).map((op) => [
    op.id,
    regionLink(op.region),
    h("span.nowrap", {}, op.name === "steered" ? "manual" : op.name),
    h("div.prose", {}, sentence(op.reason)),
    h("div.prose", {}, stepsOf(op)),
    h("div.row", {},
      op.blocker ? badge("bad", "blocked") : badge(TONES[op.status] || "", op.status),
      op.blocker || op.end_reason, op.status === "running" && cancelButton(op)),
    nowMs ? `${duration(nowMs - op.began_at_ms)} ago` : NONE,
  ]), ifEmpty);
}

/** @param {Scheduler} scheduler */
function schedulerButton({ name, state, description }) {
  const url = `api/schedulers/${encodeURIComponent(name)}`;
  const resume = () => openDialog(`Resume ${name}`, [h("p", {}, description)], "Resume",
    async () => {
      await request("POST", `${url}/resume`);
      toast(`${name} is on.`);
    });
  const pause = () => {
    const time = select({ name: "seconds" },
      [[600, "10 minutes"], [3600, "1 hour"], [86400, "1 day"], [0, "Until it is resumed"]]);
    openDialog(`Pause ${name}`, [
      h("p", {}, `${description} While it is paused it creates no operators; running ones go on.`),
      field("For", time),
    ], "Pause", async () => {
      await request("POST", `${url}/pause`, { seconds: Number(time.value) });
      toast(`${name} is paused.`);
    });
  };
  const isOn = state === "on";
  const button = action(isOn ? "Pause…" : "Resume…", "admin", isOn ? pause : resume,
    { about: name });
  // The same button in both states, so that it keeps the focus.
  button.dataset.key = "switch";
  return button;
}

function schedulersCard() {
  const titles = ["Scheduler", "State", ">Operators", "Latest decision", ">Change"];
  return card("Schedulers", null, table(titles, model.scheduling.schedulers.map((scheduler) => [
    scheduler.name,
    h("div.prose", {}, h("strong", {}, scheduler.name),
      h("p.muted.small", {}, scheduler.description)),
    badge(scheduler.state === "on" ? "ok" : scheduler.state === "off" ? "" : "warn",
      scheduler.state),
    whole(scheduler.operators_made),
    h("div.prose", {}, sentence(scheduler.diagnosis)),
    schedulerButton(scheduler),
  ]), "PD has not reported its schedulers."));
}

/** @param {import("./model.js").Plan & {partial?: boolean}} plan */
function countOf({ count, partial }) {
  return h("span.nowrap", {}, `${partial ? "≥ " : ""}${whole(count)}`);
}

function plannedCard() {
  const titles = ["Operator", ">Regions", "Such as", "Reason", "Waits because"];
  const { planned, plan_note: note } = model.scheduling;
  return card("Planned operators", "what the checkers and schedulers would do next",
    note !== "" && planned.length > 0 && h("p.muted.small", {}, note),
    table(titles, planned.map((plan) => [
      plan.what + plan.why + plan.blocker,
      h("div.prose", {}, plan.what),
      countOf(plan),
      regionLinks(plan.regions),
      h("div.prose", {}, sentence(plan.why)),
      h("div.prose", {}, plan.blocker),
    ]), note || "None. The schedulers below report why they do not balance further."));
}

/** @returns {import("./widgets.js").View} */
export function schedulingView() {
  const root = h("div.stack");
  function update() {
    const { running, ended } = model.scheduling;
    const now = model.status.pd_now_ms;
    const more = running.length > MAX_OPERATORS_SHOWN;
    patch(root, h("h1.visually-hidden", {}, "Scheduling"),
      card("Running operators", more && `${MAX_OPERATORS_SHOWN} of ${whole(running.length)}`,
        operatorTable(running, now, "No operator is running.")),
      plannedCard(), schedulersCard(),
      card("Recent operators", "since the PD leader was elected",
        operatorTable(ended, now, "No operator has ended.")));
  }
  return { root, update };
}
