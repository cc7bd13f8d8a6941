// What only the operator is asked: rights and bounds, trunks, routes and tokens.

/** @import { Form, Maker, Question } from "./types.js" */
import { ask } from "../api.js";
import { badge, field, h } from "../dom.js";
import { group, numbers, oneOf, PLAIN, rows, text, whole, yesOrNo } from "./controls.js";
import { texts } from "./office.js";

const MEGABYTE = 1_000_000;
const ROLES = new Map([
  ["administer", "May change everything"],
  ["operate", "May look, end calls and steer a failover"],
  ["look", "May only look"],
]);

/** @type {(options: Record<string, string>) => Maker} */
const among = (options) => (label, old) => oneOf(label, old, Object.entries(options));

/** @type {Maker} */
function words(label, old) {
  const input = h("input", { ...PLAIN, value: texts(old).join(", ") });
  const read = () => {
    const typed = input.value.split(",").flatMap((word) => word.trim() || []);
    return typed.length > 0 ? typed : undefined;
  };
  return { input: field(label, input), read };
}

/** @type {Maker} */
function megabytes(label, old, office, thing) {
  const shown = typeof old === "number" ? Math.ceil(old / MEGABYTE) : undefined;
  const { input, read } = whole("No limit")(label, shown, office, thing);
  return { input, read: () => (read() === undefined ? undefined : Number(read()) * MEGABYTE) };
}

/** @type {Maker} */
function secret(label, _old, _office, thing) {
  const placeholder = thing.secrets?.includes("password") ? "Stays as it is" : "None";
  const input = h("input", { type: "password", autocomplete: "new-password", placeholder });
  return { input: field(label, input), read: () => input.value || undefined };
}

/**
 * The next hops of a route. A trunk with a weight is written `name=2`.
 * @type {(hops: unknown) => string[]}
 */
function hopsOf(hops) {
  if (!Array.isArray(hops)) return texts(hops);
  return hops.map((hop) => (hop.trunk ? `${hop.trunk}=${hop.weight ?? 1}` : hop));
}

/** @param {unknown} hops */
export const wordedHops = (hops) =>
  hopsOf(hops).join(String(hopsOf(hops)).includes("=") ? " or " : ", then ");

/** @type {Maker} */
function nextHops(label, old, office) {
  const offers = h("datalist", { id: "trunks" });
  const offer = async () => {
    for (const { path, fields } of (await ask("/v1/trunks")).in_force) {
      const [domain, , value] = path.split("/");
      if (fields.shared || domain === office.domain) offers.append(h("option", { value }));
    }
  };
  // Without the suggestions, a name can still be typed.
  offer().catch(() => offers.remove());
  const make = (value = "") => {
    const input = h("input", {
      ...PLAIN,
      list: "trunks",
      required: true,
      "aria-label": "Trunk",
      value,
    });
    const read = () => {
      const [, trunk, weight] = input.value.trim().match(/^([\w.-]+)\s*=\s*(\d+)$/) ?? [];
      return trunk ? { trunk, weight: Number(weight) } : input.value.trim();
    };
    return { input, read };
  };
  const list = rows(hopsOf(old ?? ""), make, "Add a backup", true);
  const read = () => {
    const hops = list.read();
    return hops.length === 1 && typeof hops[0] === "string" ? hops[0] : hops;
  };
  return { input: group(label, list.input, offers), read };
}

/** @type {Question} */
export const CUSTOMER_NAME = ["display_name", "Name of the customer", text("text")];
/** @type {Question[]} */
export const CUSTOMER_NUMBERS = [
  [
    "numbers",
    "Numbers",
    numbers,
    "Whole numbers or their beginnings, such as +49305550. Put commas between several.",
  ],
  ["number", "Main number", text("tel"), "Calls show it if their user has no number."],
];
/** @type {Question[]} */
export const CUSTOMER_SHARES = [
  [
    "outside_minutes_per_day",
    "Outside minutes a day",
    whole("No limit"),
    "This caps what a thief can spend.",
  ],
  [
    "storage_bytes_max",
    "Megabytes of storage",
    megabytes,
    "For voicemail, greetings and recordings.",
  ],
];
/** @type {Question[]} */
const CALL_BOUNDS = [
  ["calls_max", "Calls at once", whole("As usual")],
  ["calls_per_minute", "Calls a minute", whole("As usual")],
];

/**
 * The questions that the operator gets beside those of a customer.
 * @type {Record<string, Question[]>}
 */
export const RIGHTS = {
  tenant: [
    CUSTOMER_NAME,
    ...CUSTOMER_NUMBERS,
    ["area_code", "Area code", text("tel"), "Such as 030. It is put before local numbers."],
    ["home_prefixes", "Its users may dial", words, "Beginnings of numbers, such as +49, +43."],
    ...CUSTOMER_SHARES,
    ...CALL_BOUNDS,
    ["users_max", "Most users", whole("As usual")],
    ["keep_days", "Days to keep voicemail and recordings", whole("As usual")],
  ],
  user: [
    ["dial", "May also dial", words, "Such as +44, or * for everything. !0900 bars those numbers."],
    ["outside_minutes_per_day", "Outside minutes a day", whole("As usual")],
    ...CALL_BOUNDS,
  ],
};

const FORMATS = among({
  "": "As usual",
  "+e164": "+4930… (+e164)",
  e164: "4930… (e164)",
  international: "004930… (international)",
  national: "030… (national)",
});
const CALLERS = among({
  "": "As usual",
  from: "From",
  asserted: "From, and the account's in P-Asserted-Identity",
  preferred: "P-Preferred-Identity",
  account: "P-Asserted-Identity",
});

/** @type {Record<string, Form>} */
export const OPERATORS_FORMS = {
  trunk: {
    title: "Trunks",
    one: "a trunk",
    about: "A trunk is an account at a carrier. Calls leave by it once a route names it.",
    naming: ["Name", "Such as carrier."],
    questions: [
      ["domain", "Domain of the carrier", text("text"), "Or its address, perhaps with a port."],
      ["shared", "All customers may use it", yesOrNo],
      ["user", "Account", text("text")],
      ["password", "Password", secret],
      ["register", "Register at the carrier", yesOrNo],
      ["format", "The carrier writes numbers as", FORMATS],
      ["number", "Main number", text("tel")],
    ],
    more: [
      [
        "transport",
        "Transport",
        among({ "": "As the DNS says", udp: "UDP", tcp: "TCP", tls: "TLS", sctp: "SCTP" }),
      ],
      ["from", "Further addresses of the carrier", words],
      ["login", "Login, if not the account", text("text")],
      ["caller", "The caller's number is in", CALLERS],
      ["channels", "Calls to it at once", whole("No limit")],
    ],
    summary: ({ fields }) => [
      [...texts(fields.user), ...texts(fields.domain)].join(" at "),
      "number" in fields && `Main number ${fields.number}`,
      "format" in fields && `Writes numbers as ${fields.format}`,
      fields.shared === true ? "All customers may use it" : "For this office alone",
    ],
  },
  route: {
    title: "Routes",
    one: "a route",
    about: "The first route that matches takes a call. A call that matches none is refused.",
    questions: [
      ["user_prefix", "Number begins with", text("text"), "Leave it empty for all other calls."],
      [
        "next_hop",
        "Calls leave by",
        nextHops,
        "Trunks are tried in this order; name=2 gives one a weight. A group or host:port works " +
          "too.",
      ],
    ],
    more: [["domain", "Instead of a number, match this domain", text("text")]],
    summary: ({ fields, hiddenBy, followed }) => [
      `→ ${wordedHops(fields.next_hop)}`,
      "table" in fields && `The table ${fields.table} chooses the trunks`,
      "ask" in fields && `The service ${fields.ask} chooses the trunks`,
      followed === true && "It follows your route. A change here ends that for all its routes.",
      hiddenBy && badge("warning", `Never used: ${hiddenBy.split("/").at(-1)} takes its calls`),
    ],
  },
  token: {
    title: "Tokens",
    one: "a token",
    about:
      "A token is the login of one person or portal, whose name the history shows. Removing " +
      "it revokes it at once. A customer's token opens only that office; your own open all.",
    naming: ["Name", "Such as anna or billing."],
    questions: [["role", "Role", (label, old) => oneOf(label, old, [...ROLES])]],
    summary: ({ fields }) => [ROLES.get(String(fields.role ?? "administer"))],
  },
};
