// Ends a call, a registration or a subscription, or all of a user's.

/** @import { Overview } from "./types.js" */
import { absent, ask, askAll, isRefusal, processes } from "./api.js";
import { confirm } from "./dialog.js";
import { h, problems } from "./dom.js";

/** @typedef {{ calls: number, registrations: number, subscriptions: number }} Ended */

/**
 * One engine of each site, because a site finds only the records that it runs or backs up.
 * @param {Overview} overview
 */
function engines(overview) {
  const all = processes(overview).filter((it) => ["all", "engine"].includes(it.status?.role ?? ""));
  return [...new Map(all.map((it) => [it.site, it])).values()];
}

/**
 * @param {Overview} overview
 * @param {string} title
 * @param {string} effect
 * @param {{ key?: string, user?: string, contact?: string }} order
 * @param {() => void} [done]
 */
export function end(overview, title, effect, order, done) {
  confirm(title, [h("p", {}, effect), ...problems(absent(overview))], "End", async () => {
    const { answers, errors } = await askAll(engines(overview), (it) =>
      /** @type {Promise<Ended>} */ (ask(`${it.prefix}/v1/end`, "POST", order)).catch((error) =>
        // The order to another site may have removed the record already.
        order.key && isRefusal(error, 404) ? null : Promise.reject(error),
      ),
    );
    done?.();
    if (errors.length > 0) throw new Error(errors.join("\n"));
    if (!answers.some((it) => it.answer)) throw new Error("No engine that answers has found it.");
    const kinds = /** @type {const} */ (["calls", "registrations", "subscriptions"]);
    const ended = kinds.flatMap((kind) => {
      const sum = answers.reduce((sum, it) => sum + (it.answer?.[kind] ?? 0), 0);
      return sum > 0 ? [`${sum} ${sum === 1 ? kind.slice(0, -1) : kind}`] : [];
    });
    return ended.length > 0 ? `Ended ${ended.join(", ")}.` : "There was nothing to end.";
  });
}
