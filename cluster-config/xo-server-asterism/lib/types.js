// The parts of Xen Orchestra (XO) and of Asterism's HTTP API that the plugin uses.
"use strict";

/**
 * XO.
 *
 * @typedef {{id: string, type: string, $pool: string} & Record<string, any>} XoObject
 * @typedef {((params: any) => unknown) & {description?: string, permission?: string, params?: Fields}} Method
 * @typedef {Record<string, {type: string, optional?: boolean, items?: {type: string}, minLength?: number}>} Fields
 * @typedef {{name: string, type: string, objectId?: string}} TaskProperties
 * @typedef {{status(code: number): unknown}} RestResponse
 *
 * @typedef {object} RestCall
 * @property {{params: any, query: any, body?: any}} req
 * @property {RestResponse} res
 * @property {(work: (task: unknown) => unknown, options: object) => Promise<unknown>} createAction
 *
 * @typedef {object} Route
 * @property {string} method
 * @property {string} endpoint
 * @property {Fields} [body]
 * @property {(call: RestCall) => Promise<unknown>} callback
 *
 * @typedef {object} Connection XO's connection to one pool.
 * @property {boolean} [readOnly]
 * @property {{uuid: string}} pool
 * @property {(method: string, ...params: any[]) => Promise<any>} call
 * @property {(...params: any[]) => Promise<any>} callAsync
 * @property {(id: any) => {uuid: string, other_config: Record<string, string>}} getObject
 * @property {(id: any, ...rest: unknown[]) => Promise<unknown>} deleteNetwork
 *
 * @typedef {object} Xo
 * @property {{getOptional(path: string): unknown}} config
 * @property {Record<string, Method>} apiMethods
 * @property {(name: string, method: Method) => () => void} addApiMethod
 * @property {(routes: Route[], base?: string) => () => void} [registerRestRoutes]
 * @property {() => Record<string, XoObject>} getObjects
 * @property {() => Record<string, Connection>} getAllXapis
 * @property {(object: XoObject) => Connection} getXapi
 * @property {{create(properties: TaskProperties): {run(work: () => unknown): Promise<unknown>}}} tasks
 * @property {(event: string, listener: () => void) => unknown} on
 * @property {(event: string, listener: () => void) => unknown} off
 */

/**
 * Asterism; see docs/openapi.json.
 *
 * @typedef {{name: string, xapi?: {uuid: string, hosts: {name: string, uuid: string}[]} | null}} Pool
 * @typedef {{name: string, status: {session: string} | null}} Host
 * @typedef {{name: string, network: string}} AffectedVm
 * @typedef {{id?: string, networks?: string[], vms?: AffectedVm[], silence?: object}} AlarmDetails
 * @typedef {{severity: string, about: string, what: string, remedy: string} & AlarmDetails} Alarm
 * @typedef {{pools: Pool[], networks: Network[], alarms: Alarm[], stale: string | null}} Status
 * @typedef {{from: string, to: string, state_at_from: string, state_at_to: string}} Link
 * @typedef {{revision: number, links: Link[], sharing?: {tunnels_id: number}}} Topology
 *
 * @typedef {object} Network
 * @property {string} name
 * @property {number} id
 * @property {Record<string, {xapi_uuid?: string}>} pools
 * @property {string | null} [preferred_pool]
 * @property {{mode: string} | null} [firewall]
 * @property {object | null} [subnet]
 * @property {{hosts_programmed: number} | null} [status]
 * @property {{host: string, why: string}[]} [left_out]
 * @property {{pool: string, name: string}[]} [vms]
 * @property {{host: string, name: string}[]} [vm_interfaces]
 */

/**
 * The plugin.
 *
 * @typedef {object} Context
 * @property {Xo} xo
 * @property {import("./client.js").Client} client
 * @property {import("./settings.js").Settings} settings
 * @property {string[]} [refusedRoutes] Each with XO's reason.
 *
 * @typedef {object} Hook
 * @property {() => string[]} install Can be repeated. Returns what it does not cover in this version of XO.
 * @property {() => void} remove
 */

module.exports = {};
