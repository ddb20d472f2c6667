// Serves the method behind XO's form, which belongs to the plugin sdn-controller. Adding a method of the same name
// would keep that plugin from loading, so the hook replaces its entry in XO's table.
"use strict";

const { createNetwork } = require("./creation.js");
const { poolOf } = require("./objects.js");
const { raiseWarnings } = require("./tasks.js");

/** @import {Context, Hook, Method} from "./types.js" */

const FORM_METHOD = "sdnController.createPrivateNetwork";

/** @param {Context} context @returns {Hook} */
function creationHook(context) {
  const { xo } = context;
  /** @type {{original: Method, replacement: Method} | undefined} */
  let installed;
  return {
    install() {
      if (!xo.apiMethods) return unsupported("has no table apiMethods");
      const original = xo.apiMethods[FORM_METHOD];
      if (original === undefined) {
        const isPluginLoaded = "sdnController.addRule" in xo.apiMethods;
        return isPluginLoaded ? unsupported(`has no method ${FORM_METHOD}`) : undefined;
      }
      if (original === installed?.replacement) return undefined;
      const missing = ["name", "poolIds", "pifIds"].find((field) => !original.params?.[field]);
      if (missing) return unsupported(`has no parameter ${missing} in ${FORM_METHOD}`);
      // With the original's properties, XO still checks the permission and the parameters.
      const replacement = Object.assign(serve.bind(undefined, context, original), original);
      Reflect.set(xo.apiMethods, FORM_METHOD, replacement);
      if (xo.apiMethods[FORM_METHOD] !== replacement) return unsupported("lets no plugin change apiMethods");
      installed = { original, replacement };
      return undefined;
    },
    remove() {
      if (installed && xo.apiMethods[FORM_METHOD] === installed.replacement) {
        xo.apiMethods[FORM_METHOD] = installed.original;
      }
    },
  };
}

/** @param {Context} context @param {Method} original @param {import("./form.js").Form} form */
async function serve(context, original, form) {
  const pools = await context.client.pools();
  if (!form.poolIds.some((id) => poolOf(pools, id))) return original.call(context.xo, form);
  return raiseWarnings(context.xo, await createNetwork(context, form));
}

/** @param {string} why */
function unsupported(why) {
  return `hookCreation: this version of XO ${why}; turn the option off, and use asterism.createNetwork`;
}

module.exports = { FORM_METHOD, creationHook };
