// Decides whether a new network can have shared tunnels, which the page recommends.

import { request } from "../api.js";
import { readStatus } from "../store.js";
import { compareNames, poolOf } from "../text.js";

/**
 * @typedef {{ pools: object, tunnels?: string, requested_vni?: number, gateway?: object }} Config
 * @typedef {{ name: string, status?: { ovs_version?: string } }} Host
 */

const SHARING_LEVEL = 5;
const SHARED_GATEWAY_LEVEL = 6;
const OLDEST_SWITCH = "2.8";

/** @returns {Promise<number>} */
export const loadFeatureLevel = async () => (await request({ path: "upgrade", body: undefined })).data.feature_level;

/** Why a network needs its own tunnels, if it does. @param {Config} config @param {number} level */
export function obstacleToSharing({ pools, requested_vni, gateway }, level) {
  if (requested_vni) return "it has a fixed VNI";
  if (level < (gateway ? SHARED_GATEWAY_LEVEL : SHARING_LEVEL)) return "the cluster's upgrade is not finalized";
  /** @type {Host[]} */
  const hosts = readStatus().data?.hosts ?? [];
  const old = hosts.find((host) => Object.hasOwn(pools, poolOf(host.name)) && hasOldSwitch(host));
  return old && `Open vSwitch on ${old.name} is older than ${OLDEST_SWITCH}`;
}

/** @param {Host} host */
const hasOldSwitch = ({ status }) => status?.ovs_version && compareNames(status.ovs_version, OLDEST_SWITCH) < 0;

/** The configuration to send. Older controllers do not know `tunnels`. @param {Config} config @param {number} level */
export function withPossibleTunnels(config, level) {
  if (level < SHARING_LEVEL) return { ...config, tunnels: undefined };
  return obstacleToSharing(config, level) ? { ...config, tunnels: "own" } : config;
}
