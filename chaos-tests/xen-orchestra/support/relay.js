// Runs inside the laboratory, and offers its replicas and pool masters as Unix sockets. The tests stay outside,
// because only there can they control the laboratory.
"use strict";

const net = require("node:net");
const { splice, socketOf } = require("./lab.js");

for (const number of [1, 2, 3]) {
  net.createServer((it) => splice(it, net.connect(7400, `10.10.250.${number}`))).listen(socketOf(`c${number}`));
  net.createServer((it) => splice(it, net.connect(443, `10.10.${number}.1`))).listen(socketOf(`p${number}`));
}
console.log("Relaying");
