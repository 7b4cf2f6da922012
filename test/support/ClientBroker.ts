/**
 * The broker that the tests of clients speak to: one in the test's own process, or those that run already at the addresses of
 * CHRONIK_TEST_BOOTSTRAP, by which `npm run conformance` gives them a cluster.
 */
import { type BrokerOptions, startBroker } from "../../packages/cli/src/testing.ts"

export interface ClientBroker {
  /** `host:port`, one a node. */
  readonly brokers: ReadonlyArray<string>
  /** The same with commas between them, as some clients take it. */
  readonly bootstrap: string
  readonly close: () => Promise<void>
}

export const clientBroker = async (options: BrokerOptions): Promise<ClientBroker> => {
  const given = process.env.CHRONIK_TEST_BOOTSTRAP
  if (given !== undefined) return { brokers: given.split(","), bootstrap: given, close: async () => {} }
  const broker = await startBroker(options)
  return { brokers: [broker.bootstrap], bootstrap: broker.bootstrap, close: () => broker.close() }
}
