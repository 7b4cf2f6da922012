/**
 * Parses and formats listener settings such as `inside=0.0.0.0:9092,advertised=kafka:9092`. Several listeners are
 * separated by commas or given in separate flags.
 */

import { usage } from "@chronik-effect/platform/terminal/CliFailure.ts"
import type { Advertised, ListenerSetting } from "@chronik-effect/server/config/Listeners.ts"
import { isSecurityProtocol, SECURITY_PROTOCOLS } from "@chronik-effect/server/config/Listeners.ts"
import type { NodeSettings } from "@chronik-effect/server/config/NodeSettings.ts"

type Draft = { -readonly [Key in keyof ListenerSetting]: ListenerSetting[Key] }

export function readListeners(text: string, where: string): Pick<NodeSettings, "listeners" | "statedProtocols"> {
  const listeners: Array<Draft> = []
  const statedProtocols: Array<string> = []
  for (const part of text.split(",")) {
    const match = /^\s*([A-Za-z0-9_.-]+)\s*(?:=|:\/\/)\s*(\S*)\s*$/.exec(part)
    if (match === null) throw misread(where, part)
    const [, name = "", value = ""] = match
    const last = listeners.at(-1)
    if (/^advertised$/i.test(name) && last !== undefined) last.advertised = advertisedOf(value, where)
    else if (/^protocol$/i.test(name) && last !== undefined) last.protocol = protocolOf(value, where)
    else listeners.push(listenerOf(name.toUpperCase(), value, where))
    if (/^protocol$/i.test(name) && last !== undefined) statedProtocols.push(listeners.at(-1)!.name)
  }
  return { listeners, statedProtocols }
}

const misread = (where: string, part: string) =>
  usage(`${where} must be a name and an address, such as inside=0.0.0.0:9092,advertised=kafka:9092, but is "${part}".`)

/** Parses `host:port` or `[v6]:port`. An empty host means all interfaces. */
function addressOf(text: string): { readonly host: string; readonly port?: number } | undefined {
  const match = /^(?:\[([0-9a-fA-F:.%]+)\]|([^\s:/[\]]*))(?::(\d{1,5}))?$/.exec(text)
  const port = match?.[3] === undefined ? undefined : Number(match[3])
  if (match === null || (port ?? 0) > 65_535) return undefined
  return { host: match[1] ?? match[2] ?? "", ...(port === undefined ? {} : { port }) }
}

function listenerOf(name: string, text: string, where: string): Draft {
  const address = addressOf(text)
  if (address?.port === undefined) throw misread(where, `${name}=${text}`)
  const host = address.host === "" ? "0.0.0.0" : address.host
  return { name, host, port: address.port, protocol: isSecurityProtocol(name) ? name : "PLAINTEXT" }
}

function advertisedOf(text: string, where: string): Advertised {
  const address = addressOf(text)
  if (address === undefined || address.host === "" || address.port === 0) {
    throw usage(
      `The advertised address of ${where} must be a host name or an IP address, such as kafka:9092, but is "${text}".`
    )
  }
  return address
}

function protocolOf(text: string, where: string) {
  const protocol = text.toUpperCase()
  if (!isSecurityProtocol(protocol)) {
    throw usage(`The protocol of ${where} must be one of ${SECURITY_PROTOCOLS.join(", ")}, but is "${text}".`)
  }
  return protocol
}

const addressText = ({ host, port }: Advertised): string =>
  `${host.includes(":") ? `[${host}]` : host}${port === undefined ? "" : `:${port}`}`

/** Formats a listener in the syntax of `--listener`. */
export const listenerText = ({ name, host, port, protocol, advertised }: ListenerSetting): string =>
  [
    `${name}=${addressText({ host, port })}`,
    ...(advertised === undefined ? [] : [`advertised=${addressText(advertised)}`]),
    ...(protocol === "PLAINTEXT" ? [] : [`protocol=${protocol}`])
  ].join(",")
