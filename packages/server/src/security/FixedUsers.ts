/**
 * The users that a listener's JAAS settings define for one mechanism, such as `PlainLoginModule required
 * user_alice="secret";`
 */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { jaasUsers, parseJaas } from "@chronik-effect/core/config/Jaas.ts"
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { Result } from "effect"

const KEY = "sasl.jaas.config"

/** Returns the listener's own JAAS configuration for a mechanism. SCRAM falls back to the configuration of PLAIN. */
export const listenerJaas = ({ staticValues }: BrokerConfig, listener: string, mechanism: string): string | undefined =>
  [mechanism, undefined, "plain"].map((one) => staticValues.get(listenerKey(listener, KEY, one))).find(Boolean)

/** Returns the passwords by user. The text was validated when the node's settings were read. */
export const fixedUsers = (text: string): ReadonlyMap<string, string> => jaasUsers(Result.getOrThrow(parseJaas(text)))
