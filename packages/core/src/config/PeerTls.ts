/** The broker configs for TLS between nodes. */
import type { BrokerConfig } from "./BrokerConfig.ts"

export const ALLOW_PLAINTEXT = "security.inter.broker.allow.plaintext"

export const peersUseTls = (broker: BrokerConfig): boolean =>
  broker.text("security.inter.broker.protocol")?.endsWith("SSL") === true

export const PLAINTEXT_WARNING: string = "The peer port still accepts connections without TLS or a certificate."
export const PLAINTEXT_ADVICE: string = `When all nodes use TLS, restart each without ${ALLOW_PLAINTEXT}.`

/** Returns a warning for as long as the switch to TLS is unfinished. */
export const plaintextWarnings = (broker: BrokerConfig): ReadonlyArray<string> =>
  broker.boolean(ALLOW_PLAINTEXT) ? [`${PLAINTEXT_WARNING} ${PLAINTEXT_ADVICE}`] : []
