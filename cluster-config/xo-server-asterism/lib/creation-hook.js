// Serves the ways in which sdn-controller creates a private network: the method behind the form of XO 5, and the REST
// route behind that of XO 6. XO still checks the permission and the parameters of both.
"use strict";

const { createNetwork } = require("./creation.js");
const { poolOf } = require("./objects.js");
const { SIGN_OF_LOADING } = require("./route-tap.js");
const { raiseWarnings } = require("./tasks.js");

/** @import {Form} from "./form.js" */
/** @import {RouteTap} from "./route-tap.js" */
/** @import {Context, Fields, Hook, Method, RestCall} from "./types.js" */

const FORM_METHOD = "sdnController.createPrivateNetwork";
const FORM_ROUTE = "POST /plugins/sdn-controller/pools/actions/create_private_network";

/** @param {Context} context @param {RouteTap} tap @returns {Hook[]} */
function creationHooks(context, tap) {
  return [methodHook(context), routeHook(context, tap)];
}

/**
 * A second method of the same name would keep sdn-controller from loading, so this replaces its entry in XO's table.
 * @param {Context} context
 * @returns {Hook}
 */
function methodHook(context) {
  const { xo } = context;
  /** @type {{original: Method, replacement: Method} | undefined} */
  let installed;
  const replace = () => {
    const original = xo.apiMethods[FORM_METHOD];
    if (original === undefined) return SIGN_OF_LOADING in xo.apiMethods ? `has no method ${FORM_METHOD}` : undefined;
    if (original === installed?.replacement) return undefined;
    const missing = missingField(original.params);
    if (missing) return `has no parameter ${missing} in ${FORM_METHOD}`;
    const serve = async (/** @type {Form} */ form) => (await createIfOurs(context, form)) ?? original.call(xo, form);
    const replacement = Object.assign(serve, original);
    Reflect.set(xo.apiMethods, FORM_METHOD, replacement);
    if (xo.apiMethods[FORM_METHOD] !== replacement) return "lets no plugin change apiMethods";
    installed = { original, replacement };
    return undefined;
  };
  return {
    install() {
      if (!xo.apiMethods) return [uncovered("this version of XO has no table apiMethods")];
      const lack = replace();
      const others = Object.entries(xo.apiMethods)
        .filter(([name]) => name.startsWith("sdnController.") && name !== FORM_METHOD)
        .filter(([name, { params }]) => seemsToCreate(name, params))
        .map(([name]) => `has the unknown method ${name}`);
      return [lack ?? [], others].flat().map((it) => uncovered(`this version of XO ${it}`));
    },
    remove() {
      if (installed && xo.apiMethods[FORM_METHOD] === installed.replacement) {
        xo.apiMethods[FORM_METHOD] = installed.original;
      }
    },
  };
}

/**
 * The route hands its work to `createAction`, which makes the task and the answer. Only that work is replaced.
 * @param {Context} context
 * @param {RouteTap} tap
 * @returns {Hook}
 */
function routeHook(context, tap) {
  /** @param {RestCall} call @returns {RestCall} */
  const filter = (call) => ({
    ...call,
    createAction: (work, options) =>
      call.createAction(async (task) => {
        const networkIds = await createIfOurs(context, call.req.body);
        return networkIds ? { networkIds } : work(task);
      }, options),
  });
  return {
    install() {
      const route = tap.routes.get(FORM_ROUTE);
      const missing = route && missingField(route.body);
      if (missing) tap.filters.delete(FORM_ROUTE);
      else tap.filters.set(FORM_ROUTE, filter);
      const others = [...tap.routes]
        .filter(([name, { body }]) => name.startsWith("POST ") && name !== FORM_ROUTE && seemsToCreate(name, body))
        .map(([name]) => `this version of XO has the unknown route ${name}`);
      const lack = missing ? `this version of XO has no field ${missing} in ${FORM_ROUTE}` : [];
      return [tap.gap ?? [], lack, others].flat().map(uncovered);
    },
    remove: () => void tap.filters.delete(FORM_ROUTE),
  };
}

/** XO's new networks, unless Asterism knows none of the pools. @param {Context} context @param {Form} form */
async function createIfOurs(context, form) {
  const pools = await context.client.pools();
  if (!form.poolIds.some((id) => poolOf(pools, id))) return undefined;
  const result = await createNetwork(context, form);
  await raiseWarnings(context.xo, result);
  return result.ids;
}

/** @param {Fields | undefined} fields */
function missingField(fields) {
  return ["name", "poolIds", "pifIds"].find((field) => !fields?.[field]);
}

/** @param {string} name @param {Fields} [fields] */
function seemsToCreate(name, fields = {}) {
  return /create.?private.?network|\/private.?networks$/i.test(name) || "pifIds" in fields || "encapsulation" in fields;
}

/** @param {string} cause */
function uncovered(cause) {
  return `hookCreation: ${cause}. A request that misses Asterism is refused in its pools; use asterism.createNetwork`;
}

module.exports = { FORM_METHOD, creationHooks };
