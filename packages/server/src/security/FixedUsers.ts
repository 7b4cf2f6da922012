/**
 * The static users, which a listener's JAAS settings define for one mechanism, such as `PlainLoginModule required
 * user_alice="secret";` A static password takes precedence over a stored one.
 */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { jaasUsers, parseJaas } from "@chronik-effect/core/config/Jaas.ts"
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { Result } from "effect"

const KEY = "sasl.jaas.config"

export interface FixedUsers {
  /** The config that defines the users. */
  readonly key: string
  readonly text: string
  readonly passwords: ReadonlyMap<string, string>
  /** Whether the mechanism rejects all other users, as PLAIN does if its listener has a list of its own. */
  readonly isClosed: boolean
}

/** SCRAM falls back to the configuration of PLAIN. The text was validated when the node's settings were read. */
export function fixedUsers(broker: BrokerConfig, listener: string, mechanism: string): FixedUsers {
  const own = [mechanism, undefined, "plain"]
    .map((one) => listenerKey(listener, KEY, one))
    .find((key) => broker.staticValues.get(key))
  const text = (own === undefined ? broker.text(KEY) : broker.staticValues.get(own)) ?? ""
  const passwords = jaasUsers(Result.getOrThrow(parseJaas(text)))
  return { key: own ?? KEY, text, passwords, isClosed: own !== undefined && mechanism === "PLAIN" }
}
