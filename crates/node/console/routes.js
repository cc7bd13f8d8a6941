// The dial plan of the operator or of one tenant: which calls leave by which next hop.

/** @import { DialPlan, DialPlanReply, Overview, Page } from "./types.js" */
import { ask, askAll, may } from "./api.js";
import { confirm } from "./dialog.js";
import { button, card, choice, field, h, note, problems, table } from "./dom.js";
import { items, propose } from "./trunk-editor.js";
import { engines } from "./trunks.js";

/** @typedef {(plan: DialPlan, saved: () => void) => Promise<void>} Save */

/**
 * A trunk with a weight is written `name=2`.
 * @param {unknown} hop
 */
function written(hop) {
  if (!Array.isArray(hop)) return String(hop ?? "");
  return hop.map((it) => (it.trunk ? `${it.trunk}=${it.weight}` : it)).join(", ");
}

/** @param {string} text */
function parsed(text) {
  const all = items(text).map((item) => {
    const [, trunk, weight] = item.match(/^([\w-]+)\s*=\s*(\d+)$/) ?? [];
    return trunk ? { trunk, weight: Number(weight) } : item;
  });
  return all.length > 1 || typeof all[0] === "object" ? all : (all[0] ?? null);
}

/** @type {(old: unknown, required: boolean) => [HTMLElement, () => unknown]} */
function nextHop(old, required) {
  const input = h("input", { value: written(old), required, autocapitalize: "off" });
  const read = () => parsed(input.value);
  return [field("Next hop: a trunk, a group, or host:port", input), read];
}

/** @type {(title: string, content: HTMLElement[], save: Save, read: () => DialPlan) => void} */
function offer(title, content, save, read) {
  const form = confirm(title, content, "Preview", async () => {
    await save(read(), () => form.close());
    return null;
  });
}

/**
 * The index behind the last route adds one. Keys that the form lacks stay as they are.
 * @type {(plan: DialPlan, index: number, save: Save) => void}
 */
function edit(plan, index, save) {
  const old = plan.routes[index];
  const others = plan.routes.filter((it) => it !== old);
  const [key, label] = old?.domain ? ["domain", "Domain"] : ["user_prefix", "Number begins with"];
  const when = h("input", { value: String(old?.[key] ?? ""), required: true });
  const max = others.length + 1;
  const position = h("input", { type: "number", min: 1, max, value: index + 1, required: true });
  const [hop, read] = nextHop(old?.next_hop, true);
  const content = [field(label, when), hop, field("Position", position)];
  offer(old ? "Change a route" : "Add a route", content, save, () => {
    const routes = [...others];
    routes.splice(position.valueAsNumber - 1, 0, { ...old, [key]: when.value, next_hop: read() });
    return { ...plan, routes };
  });
}

/** @type {(plan: DialPlan, save: Save | null) => HTMLElement} */
function listed(plan, save) {
  /** @type {(actions: Record<string, (save: Save) => void>) => HTMLElement | null} */
  const buttons = (actions) => {
    const all = Object.entries(actions).map(([verb, act]) => save && button(verb, () => act(save)));
    return h("div", { class: "buttons" }, all);
  };
  const rows = plan.routes.map((route, index) => {
    const without = () => ({ ...plan, routes: plan.routes.filter((it) => it !== route) });
    return [
      route.domain ? `@${route.domain}` : `${route.user_prefix}…`,
      written(route.next_hop),
      buttons({
        Change: (save) => edit(plan, index, save),
        Remove: (save) => offer("Remove a route", [], save, without),
      }),
    ];
  });
  /** @param {Save} save */
  const editDefault = (save) => {
    const [hop, read] = nextHop(plan.next_hop, false);
    offer("Change the default route", [hop], save, () => ({ ...plan, next_hop: read() }));
  };
  rows.push(["all others", written(plan.next_hop) || "refused", buttons({ Change: editDefault })]);
  return card(
    "Routes",
    table(["Calls to", "Next hop", ""], rows),
    note("The first route that matches takes a call."),
    buttons({ "Add a route": (save) => edit(plan, plan.routes.length, save) }),
  );
}

/** @type {(tenants: string[], chosen: string) => HTMLElement[]} */
function chooser(tenants, chosen) {
  /** @type {[string, string][]} */
  const options = ["", ...tenants].map((it) => [it, it || "none: your own domains"]);
  const input = choice(options, chosen);
  input.addEventListener("change", () => location.assign(`#routes/${input.value}`));
  return tenants.length > 0 ? [field("Tenant", input)] : [];
}

/** @type {Page} */
export function routes(root, tenant) {
  /** @type {Overview} */
  let latest;
  let [asked, known] = [0, "?"];
  const path = `/v1/dial-plan${tenant ? `?tenant=${encodeURIComponent(tenant)}` : ""}`;
  /** @type {Save} */
  const save = (plan, saved) => {
    const context = { overview: latest, engines: engines(latest), done: reload };
    return propose(context, { what: "dial plan", path }, plan, saved);
  };
  const reload = async () => {
    const mine = ++asked;
    const { answers, errors } = await askAll(
      engines(latest),
      (it) => /** @type {Promise<DialPlanReply>} */ (ask(it.prefix + path)),
    );
    if (mine !== asked) return;
    const replies = answers.map((it) => it.answer);
    if (new Set(replies.map((it) => JSON.stringify(it.plan))).size > 1) {
      errors.push("The engines have different routes. A change gives all of them these.");
    }
    const readOnly = may(latest, "administer")
      ? replies.find((it) => it.read_only)?.read_only
      : "changes need a token with the role administer";
    const [first] = replies;
    root.replaceChildren(
      ...problems(errors),
      ...chooser(first?.tenants ?? [], tenant),
      first ? listed(first.plan, readOnly ? null : save) : note("No engine shows these routes."),
      readOnly ? note(`Read only: ${readOnly}.`) : "",
    );
  };
  return (overview) => {
    latest = overview;
    const answering = String(engines(overview).map((it) => it.address));
    if (answering !== known) reload();
    known = answering;
  };
}
