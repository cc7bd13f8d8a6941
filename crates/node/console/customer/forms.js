// What a customer is asked about each kind, in everyday words. A field that is not named here stays
// as it is stored.

/** @import { Form, Maker, Office, Question, Thing } from "./types.js" */
import { badge, h } from "../dom.js";
import { group, numbers, oneOf, password, text, ticked, whole, yesOrNo } from "./controls.js";
import { destination, destinationOrEnd, forwards, keys, members, resolve } from "./destinations.js";
import { holidays, hours, timeZone } from "./hours.js";
import { all, texts } from "./office.js";
import { OPERATORS_FORMS } from "./provider.js";
import { sound, wordedSound } from "./sounds.js";
import { closingSwitch, isOn } from "./switches.js";
import { canClose, isOpenNow } from "./ways.js";
import { wordedHoliday, wordedHours } from "./week.js";

const STRATEGIES = new Map([
  ["all", "All at once"],
  ["in_order", "One after the other"],
  ["longest_idle", "Longest idle first"],
]);

/** @type {Maker} */
function someUsers(label, old, office) {
  const names = [...new Set([...all(office, "user").map((it) => it.name), ...texts(old)])];
  const boxes = names.map((value) =>
    h("input", { type: "checkbox", value, checked: texts(old).includes(value) }),
  );
  const read = () => {
    const chosen = boxes.filter((box) => box.checked).map((box) => box.value);
    return chosen.length > 0 ? chosen : undefined;
  };
  const ticks = boxes.map((box) => ticked(box.value, box));
  return { input: group(label, h("div", { class: "toggles" }, ticks)), read };
}

/** @type {Question} */
const NUMBER = ["number", "Its own numbers", numbers, "Put commas between several."];
/** @type {Question} */
const STRATEGY = ["strategy", "How they ring", (label, old) => oneOf(label, old, [...STRATEGIES])];
/** @type {Question} */
const RECORD = ["record", "Record calls", yesOrNo, "The law may require you to tell callers."];
/** @type {Question} */
const MUSIC = ["music", "Music while callers wait", sound("The usual music")];
/** @type {Question} */
const ZONE = ["time_zone", "Time zone", timeZone];
/** @type {Question[]} */
const OPENING = [
  ["hours", "Weekly hours", hours],
  ["holidays", "Holidays", holidays, "You are closed all day on these dates."],
];
/** @type {Question[]} */
const CLOSING = [
  ["closed", "When closed, calls go to", destinationOrEnd],
  ["closed_by", "Also closed while this switch is on", closingSwitch],
];

/** @type {(label: string, values: string[]) => string | false} */
const line = (label, values) => values.length > 0 && `${label} ${values.join(", ")}`;

/** @type {(thing: Thing, office: Office) => (string | false | HTMLElement)[]} */
function opening(thing, office) {
  if (!canClose(thing)) return [];
  const { hours, holidays, closed_by } = thing.fields;
  const now = isOpenNow(office, thing);
  const why = closed_by && isOn(office, String(closed_by)) ? ` by the switch ${closed_by}` : "";
  return [
    now !== undefined && (now ? badge("good", "Open now") : badge("warning", `Closed now${why}`)),
    ...wordedHours(hours),
    line("Closed", texts(holidays).map(wordedHoliday)),
  ];
}

/** @type {Form["summary"]} */
function team({ fields }, office) {
  const names = texts(fields.members ?? fields.agents).map((it) => resolve(office, it)?.name ?? it);
  const how = STRATEGIES.get(String(fields.strategy ?? "all"));
  const noted = names.map((name) => {
    if (fields.login && !isOn(office, `login.${name}`)) return `${name} (logged out)`;
    if (isOn(office, `pause.${name}`)) return `${name} (on a break)`;
    return isOn(office, `dnd.${name}`) ? `${name} (do not disturb)` : name;
  });
  return [line(`${how}:`, noted), fields.record === true && "Calls are recorded"];
}

/** @type {Record<string, Form>} */
const FORMS = {
  ...OPERATORS_FORMS,
  user: {
    title: "Users",
    one: "a user",
    about: "A user is a person or a desk with a phone.",
    naming: ["Name or extension", "Such as anna or 12."],
    questions: [
      ["display_name", "Full name", text("text")],
      ["password", "Password of the phone", password],
      [
        "numbers",
        "Numbers",
        numbers,
        "An extension such as 12, or a direct line. Put commas between several.",
      ],
      ["email", "Send voicemail to this e-mail address", text("email")],
      ["forward", "If nobody answers, try", forwards],
    ],
    more: [["ring_s", "Seconds to ring", whole("As usual")], RECORD],
    summary: ({ name, fields }, office) => [
      fields.locked === true && badge("alarm", "Locked by the provider"),
      line("May also dial", texts(fields.dial)),
      isOn(office, `dnd.${name}`) && badge("warning", "Does not ring"),
      line("Voicemail goes to", texts(fields.email)),
    ],
  },
  number: {
    title: "Numbers",
    one: "a number",
    about: "This is where each call goes. Choose a box to change it.",
    naming: ["Number", "One of your public numbers, or a short one for colleagues."],
    questions: [["to", "Calls go to", destination]],
    summary: () => [],
  },
  schedule: {
    title: "Opening hours",
    one: "opening hours",
    about:
      "Opening hours send calls one way while you are open, and another way while you are closed.",
    naming: ["Name", "Such as Reception."],
    questions: [...OPENING, ["open", "When open, calls go to", destination], ...CLOSING],
    more: [ZONE, NUMBER],
    summary: opening,
  },
  menu: {
    title: "Menus",
    one: "a menu",
    about:
      "A menu plays a greeting, and lets callers choose with a key. Without keys it is an announcement.",
    naming: ["Name", "Such as Welcome."],
    questions: [
      ["prompt", "Greeting", sound("None")],
      ["keys", "When the caller presses", keys],
      ["otherwise", "Without a key, calls go to", destinationOrEnd],
    ],
    more: [
      ...OPENING,
      ["closed_prompt", "What callers hear when closed", sound("Nothing")],
      ...CLOSING,
      ZONE,
      NUMBER,
      ["recorded_by", "Who may record it by phone", someUsers],
      ["wait_s", "Seconds to wait for a key", whole("5")],
      ["tries", "How often the caller is asked", whole("3")],
    ],
    summary: (thing, office) => [
      ...opening(thing, office),
      texts(thing.fields.prompt).length > 0 && `Plays ${wordedSound(thing.fields.prompt)}`,
    ],
  },
  group: {
    title: "Groups",
    one: "a group",
    about: "A group lets several phones ring for one call.",
    naming: ["Name", "Such as Front desk."],
    questions: [
      ["members", "Who rings", members],
      STRATEGY,
      ["ring_s", "Seconds to ring", whole("20")],
      ["otherwise", "If nobody answers, calls go to", destinationOrEnd],
    ],
    more: [NUMBER],
    summary: team,
  },
  queue: {
    title: "Queues",
    one: "a queue",
    about: "In a queue, callers wait with music until somebody is free.",
    naming: ["Number", "A free short number, such as 700."],
    questions: [
      ["agents", "Who answers", members],
      STRATEGY,
      ["welcome", "Greeting", sound("The usual one")],
      ["wait_s", "Longest wait in seconds", whole("3600")],
      ["otherwise", "After that, calls go to", destinationOrEnd],
    ],
    more: [
      MUSIC,
      ["login", "Ring only those who have logged in", yesOrNo],
      ["ring_s", "Seconds to ring", whole("20")],
      ["wrap_up_s", "Seconds of rest after a call", whole("2")],
      RECORD,
    ],
    summary: team,
  },
  switch: {
    title: "Switches",
    one: "a switch",
    about: "A switch closes the office by hand, as for the night. Choose it in your opening hours.",
    naming: ["Name", "Such as Night."],
    questions: [["number", "Phones turn it by dialling", text("tel"), "Such as *28."]],
    more: [["users", "Who may turn it by phone", someUsers, "If nobody is ticked, everybody may."]],
    summary: ({ fields }) => [line("Phones turn it by dialling", texts(fields.number))],
  },
  parking: {
    title: "Parking",
    one: "parking",
    about: "Transfer a call to a place to park it. Dial that place at any phone to fetch it.",
    naming: ["Number", "A call that is transferred here takes the first free place. Such as 70."],
    questions: [
      ["slots", "Places", numbers, "Free short numbers, such as 71, 72."],
      ["recall_s", "Seconds until a parked call rings back", whole("As usual")],
      ["otherwise", "If nobody answers then, it goes to", destinationOrEnd],
    ],
    more: [MUSIC],
    summary: ({ fields }) => [line("Places", texts(fields.slots))],
  },
  room: {
    title: "Conference rooms",
    one: "a room",
    about: "All who call a room talk with each other.",
    naming: ["Number", "A free short number, such as 800."],
    questions: [
      ["pin", "New PIN", text("tel"), "If you leave it empty, nothing changes."],
      ["welcome", "Greeting", sound("A tone")],
    ],
    summary: () => [],
  },
  prompt: {
    title: "Greetings",
    one: "a greeting",
    about: "Upload what callers are to hear, and then choose it in a menu or a queue.",
    naming: ["Name", ""],
    questions: [],
    summary: () => [],
  },
  tenant: {
    title: "Settings",
    one: "",
    about: "These hold for your whole office.",
    naming: ["", ""],
    questions: [ZONE, MUSIC, RECORD],
    summary: ({ fields }) => [
      line("Your numbers begin with", texts(fields.numbers)),
      line("Calls show", texts(fields.number)),
      line("Outside minutes a day:", texts(fields.outside_minutes_per_day)),
      line("Time zone", texts(fields.time_zone)),
      fields.record === true && "All calls are recorded",
    ],
  },
};

/** @param {string} kind */
export const formOf = (kind) => /** @type {Form} */ (FORMS[kind]);
