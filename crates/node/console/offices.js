// The tenants, and for one office its objects and their history. `/v1/kinds` says which kinds there
// are. Any host takes a change, so this page asks only its own address.

/** @import { Kind, ObjectChange, ObjectsPage, OfficeObject, Page } from "./types.js" */
import { ask, may } from "./api.js";
import { badge, button, card, form, h, note, problems, reason, table } from "./dom.js";
import { differences, edit, erase, remove, route, singular, written } from "./object-editor.js";
import { queueFigures } from "./queues.js";

const OWN = "-";
const ROWS = 50;
const CHANGES = 20;

/**
 * @typedef {object} View
 * @property {boolean} mayChange
 * @property {Map<string, string>} cursors Where the list of each kind begins.
 * @property {() => void} reload
 */

/** @param {OfficeObject} object */
function summary({ fields, secrets, source }) {
  const all = Object.entries(fields).map(([name, value]) => [name, written(value)]);
  all.push(...secrets.map((name) => [name, "set"]));
  const shown = all.map(([name, value]) => h("span", {}, h("small", {}, name), " ", value));
  return h("div", { class: "settings" }, source === "file" && badge("", "in the file"), shown);
}

/** @type {(view: View, kind: Kind, object: OfficeObject) => HTMLElement | null} */
function actions({ mayChange, reload }, kind, object) {
  if (!mayChange || object.source === "file") return null;
  const all = [button("Change", () => edit(kind, "", object, reload))];
  if (kind.name !== "tenants") {
    all.push(button("Remove", () => remove(object, reload)));
  } else if (object.fields.suspended) {
    const leave = () => (location.hash === "#offices" ? reload() : location.assign("#offices"));
    all.push(button("Erase", () => erase(object, leave)));
  }
  return h("div", { class: "buttons" }, all);
}

/** @type {(view: View, kind: Kind, tenant: string) => HTMLElement | false} */
function adding({ mayChange, reload }, kind, tenant) {
  const prefix = tenant && `${tenant}/${kind.name}/`;
  return mayChange && button(`Add a ${singular(kind)}`, () => edit(kind, prefix, null, reload));
}

/**
 * One page of a kind, or without a tenant one of the tenants. Null if there is none of that kind.
 * @type {(view: View, kind: Kind, tenant: string) => Promise<HTMLElement | null>}
 */
async function listed(view, kind, tenant) {
  const cursor = view.cursors.get(kind.name) ?? "";
  const path = tenant ? route(`${tenant}/${kind.name}`) : "/v1/tenants";
  /** @type {ObjectsPage} */
  const { objects, next } = await ask(`${path}?limit=${ROWS}&cursor=${encodeURIComponent(cursor)}`);
  if (objects.length === 0 && !cursor) return null;
  const rows = objects.map((object) => {
    const name = object.path.split("/").at(-1);
    const title = tenant ? h("b", {}, name) : h("a", { href: `#offices/${name}` }, name);
    return [title, summary(object), actions(view, kind, object)];
  });
  const turnTo = (/** @type {string} */ start) => () => {
    view.cursors.set(kind.name, start);
    view.reload();
  };
  const turns = [
    cursor && button("First page", turnTo("")),
    next && button("Next page", turnTo(next)),
  ];
  return card(
    kind.name.replace(/^./, (first) => first.toUpperCase()),
    h("div", { class: "objects" }, table(["Name", "Fields", ""], rows)),
    (cursor || next) && h("div", { class: "buttons" }, turns),
  );
}

/** @param {ObjectChange} change */
function told({ path, at_ms, by, source, before, after, secrets, overruled }) {
  const lines = differences(before, after).map(([name, old, now]) => `${name}: ${old} → ${now}`);
  lines.push(...secrets.map((name) => `${name}: not shown`));
  const what = [
    overruled && badge("warning", "overruled"),
    !before && badge("", "made"),
    !after && badge("", "removed"),
    source === "file" && badge("", "in the file"),
    ...lines.map((line) => h("div", {}, line)),
  ];
  return [new Date(at_ms).toLocaleString(), by, path === OWN ? "settings" : path, what];
}

/** @param {string} tenant */
async function history(tenant) {
  /** @type {{ changes: ObjectChange[] }} */
  const { changes } = await ask(`${route(tenant)}/changes?limit=${CHANGES}`);
  return card("Last changes", table(["When", "Who", "Object", "What"], changes.map(told)));
}

/** @type {(view: View, tenants: Kind) => Promise<(HTMLElement | null)[]>} */
async function allTenants(view, tenants) {
  const domain = h("input", {
    "aria-label": "Tenant",
    placeholder: "Domain of a tenant",
    required: true,
  });
  const open = (/** @type {string} */ name) => location.assign(`#offices/${name}`);
  const bar = form(
    "search",
    () => open(domain.value.trim()),
    [domain, h("button", {}, "Open")],
    [button("Your own office", () => open(OWN)), adding(view, tenants, "")],
  );
  return [bar, (await listed(view, tenants, "")) ?? note("There are no tenants.")];
}

/** @type {(view: View, tenants: Kind, kinds: Kind[], name: string) => Promise<(HTMLElement | null)[]>} */
async function oneOffice(view, tenants, kinds, name) {
  /** @type {OfficeObject | null} */
  const tenant = name === OWN ? null : await ask(route(name));
  const head = card(
    tenant?.path ?? "Your own office",
    tenant && h("div", { class: "title" }, summary(tenant), actions(view, tenants, tenant)),
    note("What is in the file is changed there. The page Users also has users who are no objects."),
    h(
      "div",
      { class: "buttons" },
      kinds.map((kind) => adding(view, kind, name)),
    ),
  );
  const lists = kinds.flatMap((kind) => {
    const list = listed(view, kind, name);
    if (kind.name !== "queues") return [list];
    const figures = () => queueFigures(tenant?.path ?? null).catch((error) => note(reason(error)));
    return [list, list.then((queues) => queues && figures())];
  });
  return Promise.all([head, ...lists, history(name)]);
}

/** @type {Page} */
export function offices(root, tenant) {
  let asked = 0;
  const load = async () => {
    /** @type {{ kinds: [Kind, ...Kind[]] }} */
    const { kinds } = await ask("/v1/kinds");
    const [tenants, ...others] = kinds;
    return tenant ? oneOffice(view, tenants, others, tenant) : allTenants(view, tenants);
  };
  /** @param {unknown} error */
  const failed = (error) => [
    ...problems([reason(error)]),
    note("Offices are shown at each host of a deployment, and elsewhere at an engine."),
  ];
  const reload = async () => {
    const mine = ++asked;
    const parts = await load().catch(failed);
    if (mine === asked) root.replaceChildren(...parts.map((part) => part ?? ""));
  };
  /** @type {View} */
  const view = { mayChange: false, cursors: new Map(), reload };
  return (overview) => {
    view.mayChange = may(overview, "administer");
    if (asked === 0) reload();
  };
}
