/** The users that a listener's JAAS settings give to one mechanism: `PlainLoginModule required user_alice="secret";` */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { jaasUsers, parseJaas } from "@chronik-effect/core/config/Jaas.ts"
import { listenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { Result } from "effect"

const KEY = "sasl.jaas.config"

/** The listener's own JAAS text for a mechanism. SCRAM without a text of its own uses that of PLAIN. */
export const listenerJaas = ({ staticValues }: BrokerConfig, listener: string, mechanism: string): string | undefined =>
  [mechanism, undefined, "plain"].map((one) => staticValues.get(listenerKey(listener, KEY, one))).find(Boolean)

/** Passwords by user. The text was checked when the node's settings were read. */
export const fixedUsers = (text: string): ReadonlyMap<string, string> => jaasUsers(Result.getOrThrow(parseJaas(text)))
