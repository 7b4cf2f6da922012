/** Says how full the limits on connections are, and which address holds the most. It is pure. */
import { canonicalHost } from "@chronik-effect/core/security/HostAddress.ts"
import type { LimitUsage } from "../observe/Measures.ts"

export interface ConnectionLimits {
  /** Whether only the nodes themselves may connect. */
  readonly isClosed?: boolean
  /** `max.connections`. */
  readonly connectionsMax: number
  /** `max.connections.per.ip`. */
  readonly connectionsPerIpMax: number
  /** `max.connections.per.ip.overrides`, by canonical address. */
  readonly overrides?: ReadonlyMap<string, number> | undefined
  /** `listener.name.X.max.connections`. */
  readonly listenerMax?: (listener: string) => number
  /**
   * The process's file descriptor limit, and how many descriptors connections may use. The rest is reserved for files.
   */
  readonly descriptors?: { readonly limit: number; readonly connections: number } | undefined
}

export interface OpenConnections {
  readonly open: number
  readonly byAddress: ReadonlyMap<string, number>
  readonly byListener: ReadonlyMap<string, number>
  /** Whether the process has no file descriptor left, whatever the limits say. */
  readonly isExhausted: boolean
}

export const MORE_DESCRIPTORS = 'the limit of open files ("ulimit -n", or LimitNOFILE for a systemd service)'

export const overrideOf = ({ overrides }: ConnectionLimits, address: string): number | undefined =>
  overrides?.size ? overrides.get(canonicalHost(address)) : undefined

/** Returns the usage of the fullest limit. A limit of 0 forbids connections, and so does not fill up. */
export function connectionUsage(limits: ConnectionLimits, connections: OpenConnections): LimitUsage {
  const { open, byAddress, byListener, isExhausted } = connections
  let fullest = { used: 0, max: 1, name: "max.connections" }
  const consider = (used: number, max: number | undefined, name: string): void => {
    if (max !== undefined && max > 0 && used / max > fullest.used / fullest.max) fullest = { used, max, name }
  }
  consider(open, limits.connectionsMax, "max.connections")
  consider(open, isExhausted ? open : limits.descriptors?.connections, MORE_DESCRIPTORS)
  for (const [listener, count] of byListener)
    consider(count, limits.listenerMax?.(listener), `max.connections of listener ${listener}`)
  let holder = { address: "", count: 0 }
  for (const [address, count] of byAddress) {
    if (count > holder.count) holder = { address, count }
    consider(count, overrideOf(limits, address) ?? limits.connectionsPerIpMax, `max.connections.per.ip for ${address}`)
  }
  const advice =
    `The address ${holder.address} holds the most connections (${holder.count}). Make its programs reuse or close ` +
    `their clients, lower connections.max.idle.ms, or raise ${fullest.name}.`
  return ["connections", fullest.used, fullest.max, advice]
}
