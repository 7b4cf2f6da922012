/**
 * The broker for the client tests. It runs in the test's process, unless CHRONIK_TEST_BOOTSTRAP names running brokers, which is how
 * `npm run conformance` supplies a cluster.
 */
import { type EmbeddedOptions, startEmbedded } from "@chronik-effect/embedded/index.ts"

export interface ClientBroker {
  /** One `host:port` per node. */
  readonly brokers: ReadonlyArray<string>
  /** The same addresses, separated by commas. */
  readonly bootstrap: string
  readonly close: () => Promise<void>
}

export const clientBroker = async (options: EmbeddedOptions): Promise<ClientBroker> => {
  const given = process.env.CHRONIK_TEST_BOOTSTRAP
  if (given !== undefined) return { brokers: given.split(","), bootstrap: given, close: async () => {} }
  const broker = await startEmbedded(options)
  return { brokers: [broker.bootstrap], bootstrap: broker.bootstrap, close: () => broker.close() }
}
