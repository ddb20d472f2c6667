// Tasks are the only way to show a text in XO's pages.
"use strict";

const { Failure } = require("./failure.js");

/** @import {Xo} from "./types.js" */

/**
 * Makes a failed task on each of the objects, or one without an object. Never fails.
 * @param {Xo} xo
 * @param {{title: string, remedy?: string, objectIds?: string[]}} alarm
 */
async function raise(xo, { title, remedy, objectIds = [] }) {
  const failure = new Failure(500, remedy ? `${title}. Remedy: ${remedy}` : title);
  console.warn(failure.message);
  for (const objectId of objectIds.length > 0 ? objectIds : [undefined]) {
    try {
      const task = xo.tasks.create({ name: `Asterism: ${title}`, type: "asterism:alarm", objectId });
      await task.run(() => Promise.reject(failure));
    } catch (error) {
      if (error !== failure) console.warn("Asterism: can't create a task:", error);
    }
  }
}

/**
 * Shows the warnings of a call whose result XO discards.
 * @param {Xo} xo
 * @param {{name: string, ids: string[], warnings: string[]}} result
 */
async function raiseWarnings(xo, { name, ids, warnings }) {
  if (warnings.length === 0) return;
  await raise(xo, { title: `warning: network ${name}: ${warnings.join("; ")}`, objectIds: ids });
}

module.exports = { raise, raiseWarnings };
