/**
 * Where a node listens for Kafka clients: one address, or several by name, each with a protocol of its own and an address that its
 * clients are told.
 *
 * They are given as settings of ours (`host`, `kafkaPort`, `advertised`, or `listeners` as data), or by Kafka's keys: `listeners`,
 * `advertised.listeners`, `listener.security.protocol.map`. A listener of Kafka's controllers has no meaning here and is left out.
 */
import * as Result from "effect/Result"

export const SECURITY_PROTOCOLS = ["PLAINTEXT", "SSL", "SASL_PLAINTEXT", "SASL_SSL"] as const
export type SecurityProtocol = (typeof SECURITY_PROTOCOLS)[number]

/** Where clients are told to connect. Without a port it is the port that the listener got. */
export interface Advertised {
  readonly host: string
  readonly port?: number | undefined
}

export interface ListenerSetting {
  /** As clients' answers, configs and rules name it: upper case. */
  readonly name: string
  /** An IP literal or a name; `0.0.0.0` is every interface. */
  readonly host: string
  /** 0 = any free port. */
  readonly port: number
  readonly protocol: SecurityProtocol
  readonly advertised?: Advertised | undefined
}

export const usesTls = (protocol: SecurityProtocol): boolean => protocol === "SSL" || protocol === "SASL_SSL"
export const usesSasl = (protocol: SecurityProtocol): boolean =>
  protocol === "SASL_PLAINTEXT" || protocol === "SASL_SSL"

const LOOPBACK = /^(127(\.\d{1,3}){3}|localhost|::1)$/

/** Whether others than this machine reach it, and none of them has to say who he is. `clientCertificates`: `ssl.client.auth`. */
export const isOpen = (
  { host, protocol }: Pick<ListenerSetting, "host"> & { readonly protocol: string },
  clientCertificates: string
): boolean =>
  !LOOPBACK.test(host) && (protocol === "PLAINTEXT" || (protocol === "SSL" && clientCertificates !== "required"))

/** The one listener of a node that was told of no others. */
export const DEFAULT_LISTENER = "PLAINTEXT"

/** Under these names nodes publish ports that are not for clients. */
const TAKEN_NAMES: ReadonlySet<string> = new Set(["ADMIN", "PEER"])

export const isSecurityProtocol = (text: string): text is SecurityProtocol =>
  (SECURITY_PROTOCOLS as ReadonlyArray<string>).includes(text)

interface Given {
  readonly host: string
  readonly kafkaPort: number
  readonly advertised?: Advertised | undefined
  readonly listeners?: ReadonlyArray<ListenerSetting> | undefined
}

/** All listeners of a node, or what is wrong with them: a sentence. */
export const listenersOf = (
  given: Given,
  broker: ReadonlyMap<string, string>
): Result.Result<ReadonlyArray<ListenerSetting>, string> => {
  const { host, kafkaPort: port, advertised } = given
  const text = given.listeners === undefined ? broker.get("listeners")?.trim() : undefined
  // As in Kafka, the protocol map also applies to the default listener. `checkProtocols` rejects an invalid protocol.
  const protocols = protocolMap(broker)
  const protocol = SECURITY_PROTOCOLS.find((one) => one === protocols.get(DEFAULT_LISTENER)) ?? "PLAINTEXT"
  const alone: ListenerSetting = { name: DEFAULT_LISTENER, host, port, protocol, advertised }
  const listeners = given.listeners ?? (text === undefined || text === "" ? [alone] : undefined)
  const keyed = listeners === undefined ? keyedListeners(text!, broker) : checkProtocols(listeners, protocols)
  return Result.flatMap(keyed, (found) => {
    const told = given.listeners === undefined ? withAdvertised(found, broker) : Result.succeed(found)
    return Result.flatMap(told, checked)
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

/** A listener that is not given by `listeners` must have at least the protection that the protocol map names. */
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

/** `NAME://host:port`, several with commas. */
const entriesOf = (key: string, text: string): Result.Result<ReadonlyArray<Entry>, string> => {
  const entries: Array<Entry> = []
  for (const part of text.split(",")) {
    const match = /^\s*([A-Za-z0-9_.-]+):\/\/(?:\[([^\]\s]*)\]|([^:\s[\]]*)):(\d{1,5})\s*$/.exec(part)
    const port = Number(match?.[4])
    if (match === null || port > 65_535) {
      return Result.fail(
        `"${part.trim()}" in ${key} is no listener: write NAME://host:port, as in PLAINTEXT://0.0.0.0:9092.`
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
            ? `listener.security.protocol.map gives ${name} the protocol ${protocol}, but it is one of ${SECURITY_PROTOCOLS.join(", ")}.`
            : `The listener ${name} has no protocol: add ${name}:PLAINTEXT (or SSL, SASL_PLAINTEXT, SASL_SSL) to listener.security.protocol.map.`
        )
      }
      // Kafka's empty host is every interface.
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
    const stranger = entries.find(({ name }) => !controllers.has(name) && !listeners.some((one) => one.name === name))
    if (stranger !== undefined) {
      return Result.fail(
        `advertised.listeners names ${stranger.name}, and no listener is called so: this node has ${listeners.map(({ name }) => name).join(", ")}.`
      )
    }
    return Result.succeed(
      listeners.map((listener) => {
        const told = entries.find(({ name }) => name === listener.name)
        return told === undefined ? listener : { ...listener, advertised: { host: told.host, port: told.port } }
      })
    )
  })
}

const checked = (listeners: ReadonlyArray<ListenerSetting>): Result.Result<ReadonlyArray<ListenerSetting>, string> => {
  if (listeners.length === 0)
    return Result.fail("There is no listener for clients: give one, as in PLAINTEXT://0.0.0.0:9092.")
  for (const [i, { name, host, port }] of listeners.entries()) {
    if (TAKEN_NAMES.has(name))
      return Result.fail(`A listener cannot be called ${name}: the node uses that name itself.`)
    const others = listeners.slice(0, i)
    if (others.some((other) => other.name === name)) {
      return Result.fail(`Two listeners are called ${name}: give each a name of its own.`)
    }
    if (port !== 0 && others.some((other) => other.port === port && other.host === host)) {
      return Result.fail(`Two listeners have the address ${host}:${port}: give each a port of its own.`)
    }
  }
  return Result.succeed(listeners)
}
