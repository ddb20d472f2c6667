// What xo-server loads. The manual is docs/tasks/XEN-ORCHESTRA.md.
"use strict";

const { Plugin } = require("./lib/plugin.js");
const { SCHEMA } = require("./lib/settings.js");

exports.configurationSchema = SCHEMA;
/** @param {{xo: import("./lib/types.js").Xo}} options */
exports.default = ({ xo }) => new Plugin(xo);
