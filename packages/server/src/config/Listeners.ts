/**
 * A node's listeners for Kafka clients: a single address, or several named listeners, each with its own protocol and
 * advertised address.
 *
 * They come from chronik-effect's settings (`host`, `kafkaPort` and `advertised`, or `listeners` as data), or from
 * Kafka's configs `listeners`, `advertised.listeners` and `listener.security.protocol.map`. Controller listeners do not
 * serve clients and are omitted.
 */

import { isReservedListener } from "@chronik-effect/core/metadata/PseudoEndpoints.ts"
import * as Result from "effect/Result"

export const SECURITY_PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const
export type SecurityProtocol = (typeof SECURITY_PROTOCOLS)[number]

/** The address that is advertised to clients. The default port is the one that the listener has bound. */
export interface Advertised {
  readonly host: string
  readonly port?: number | undefined
}

export interface ListenerSetting {
  /** The name in upper case, as it appears in responses, configs and rules. */
  readonly name: string
  /** An IP address or a host name. `0.0.0.0` means all interfaces. */
  readonly host: string
  /** 0 picks a free port. */
  readonly port: number
  readonly protocol: SecurityProtocol
  readonly advertised?: Advertised | undefined
}

export const usesTls = (protocol: SecurityProtocol): boolean => protocol === "SSL" || protocol === "SASL_SSL"
export const usesSasl = (protocol: SecurityProtocol): boolean =>
  protocol === "SASL_PLAINTEXT" || protocol === "SASL_SSL"

/** The name of the listener of a node that has no listeners configured. */
export const DEFAULT_LISTENER = "PLAINTEXT"

export const isSecurityProtocol = (text: string): text is SecurityProtocol =>
  (SECURITY_PROTOCOLS as ReadonlyArray<string>).includes(text)

interface ListenerInput {
  readonly host: string
  readonly kafkaPort: number
  readonly advertised?: Advertised | undefined
  readonly listeners?: ReadonlyArray<ListenerSetting> | undefined
}

/** Returns all listeners of a node, or an error message. */
export const listenersOf = (
  given: ListenerInput,
  broker: ReadonlyMap<string, string>
): Result.Result<ReadonlyArray<ListenerSetting>, string> => {
  const { host, kafkaPort: port, advertised } = given
  const text = given.listeners === undefined ? broker.get("listeners")?.trim() : undefined
  // As in Kafka, the protocol map also applies to the default listener. `checkProtocols` rejects an invalid protocol.
  const protocols = protocolMap(broker)
  const protocol = SECURITY_PROTOCOLS.find((one) => one === protocols.get(DEFAULT_LISTENER)) ?? "PLAINTEXT"
  const single: ListenerSetting = { name: DEFAULT_LISTENER, host, port, protocol, advertised }
  const listeners = given.listeners ?? (text === undefined || text === "" ? [single] : undefined)
  const keyed = listeners === undefined ? keyedListeners(text!, broker) : checkProtocols(listeners, protocols)
  return Result.flatMap(keyed, (found) => {
    const advertisedEntry = given.listeners === undefined ? withAdvertised(found, broker) : Result.succeed(found)
    return Result.flatMap(advertisedEntry, validateListeners)
  })
}

export const protocolMap = (broker: ReadonlyMap<string, string>): ReadonlyMap<string, string> => {
  const protocols = new Map<string, string>()
  for (const pair of (broker.get("listener.security.protocol.map") ?? "").split(",")) {
    const [name = "", protocol = ""] = pair.split(":").map((word) => word.trim().toUpperCase())
    if (name !== "") protocols.set(name, protocol)
  }
  return protocols
}

/**
 * Checks that each listener has at least the protection that the protocol map specifies. It is for listeners that do
 * not come from Kafka's `listeners` config, and so have their own protocol.
 */
const checkProtocols = (
  listeners: ReadonlyArray<ListenerSetting>,
  protocols: ReadonlyMap<string, string>
): Result.Result<ReadonlyArray<ListenerSetting>, string> => {
  for (const { name, protocol } of listeners) {
    const mapped = protocols.get(name) ?? protocol
    if (isSecurityProtocol(mapped) && [usesTls, usesSasl].every((uses) => uses(protocol) || !uses(mapped))) continue
    return Result.fail(
      `listener.security.protocol.map gives ${name} the protocol ${mapped}, but that listener is ${protocol}. Give it the same protocol in both places.`
    )
  }
  return Result.succeed(listeners)
}

interface Entry {
  readonly name: string
  readonly host: string
  readonly port: number
}

/** Parses a comma-separated list of `NAME://host:port`. */
const entriesOf = (key: string, text: string): Result.Result<ReadonlyArray<Entry>, string> => {
  const entries: Array<Entry> = []
  for (const part of text.split(",")) {
    const match = /^\s*([A-Za-z0-9_.-]+):\/\/(?:\[([^\]\s]*)\]|([^:\s[\]]*)):(\d{1,5})\s*$/.exec(part)
    const port = Number(match?.[4])
    if (match === null || port > 65_535) {
      return Result.fail(
        `"${part.trim()}" in ${key} is not a valid listener. Use NAME://host:port, as in PLAINTEXT://0.0.0.0:9092.`
      )
    }
    entries.push({ name: match[1]!.toUpperCase(), host: match[2] ?? match[3] ?? "", port })
  }
  return Result.succeed(entries)
}

const namesIn = (text: string | undefined): ReadonlySet<string> =>
  new Set((text ?? "").split(",").map((name) => name.trim().toUpperCase()))

const keyedListeners = (
  text: string,
  broker: ReadonlyMap<string, string>
): Result.Result<ReadonlyArray<ListenerSetting>, string> =>
  Result.flatMap(entriesOf("listeners", text), (entries) => {
    const protocols = protocolMap(broker)
    const controllers = namesIn(broker.get("controller.listener.names"))
    const listeners: Array<ListenerSetting> = []
    for (const { name, host, port } of entries) {
      if (controllers.has(name)) continue
      const protocol = protocols.get(name) ?? name
      if (!isSecurityProtocol(protocol)) {
        return Result.fail(
          protocols.has(name)
            ? `The protocol of ${name} in listener.security.protocol.map must be one of ` +
                `${SECURITY_PROTOCOLS.join(", ")}, but is ${protocol}.`
            : `The listener ${name} has no protocol: add ${name}:PLAINTEXT (or SSL, SASL_PLAINTEXT, SASL_SSL) to listener.security.protocol.map.`
        )
      }
      // As in Kafka, an empty host means all interfaces.
      listeners.push({ name, host: host === "" ? "0.0.0.0" : host, port, protocol })
    }
    return Result.succeed(listeners)
  })

const withAdvertised = (
  listeners: ReadonlyArray<ListenerSetting>,
  broker: ReadonlyMap<string, string>
): Result.Result<ReadonlyArray<ListenerSetting>, string> => {
  const text = broker.get("advertised.listeners")?.trim() ?? ""
  if (text === "") return Result.succeed(listeners)
  return Result.flatMap(entriesOf("advertised.listeners", text), (entries) => {
    const controllers = namesIn(broker.get("controller.listener.names"))
    const unknown = entries.find(({ name }) => !controllers.has(name) && !listeners.some((one) => one.name === name))
    if (unknown !== undefined) {
      return Result.fail(
        `advertised.listeners contains ${unknown.name}, but there is no such listener. This node's listeners ` +
          `are ${listeners.map(({ name }) => name).join(", ")}.`
      )
    }
    return Result.succeed(
      listeners.map((listener) => {
        const advertisedEntry = entries.find(({ name }) => name === listener.name)
        return advertisedEntry === undefined
          ? listener
          : { ...listener, advertised: { host: advertisedEntry.host, port: advertisedEntry.port } }
      })
    )
  })
}

const validateListeners = (
  listeners: ReadonlyArray<ListenerSetting>
): Result.Result<ReadonlyArray<ListenerSetting>, string> => {
  if (listeners.length === 0)
    return Result.fail("There is no listener for clients. Add one, such as PLAINTEXT://0.0.0.0:9092.")
  for (const [i, { name, host, port }] of listeners.entries()) {
    if (isReservedListener(name)) return Result.fail(`The listener name ${name} is reserved. Choose another name.`)
    const others = listeners.slice(0, i)
    if (others.some((other) => other.name === name)) {
      return Result.fail(`Two listeners are named ${name}. Give each a unique name.`)
    }
    if (port !== 0 && others.some((other) => other.port === port && other.host === host)) {
      return Result.fail(`Two listeners have the address ${host}:${port}. Give each its own port.`)
    }
  }
  return Result.succeed(listeners)
}
