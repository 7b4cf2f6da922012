/** Two brokers in this process, and what a mirror between them needs. */
import { makeKafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { type BrokerOptions, startBroker } from "@chronik-effect/testkit/index.ts"
import { Effect, Exit, Scope } from "effect"
import type { Mirror } from "../../src/mirror/state/Mirror.ts"
import { openState } from "../../src/mirror/state/State.ts"

export const run = Effect.runPromise

export type Pair = Awaited<ReturnType<typeof startPair>>

export const startPair = async (options: { source?: BrokerOptions; target?: BrokerOptions } = {}) => {
  const [source, target] = await Promise.all([startBroker(options.source), startBroker(options.target)])
  const scope = Scope.makeUnsafe()
  const connect = ({ bootstrap }: { bootstrap: string }) => run(Scope.provide(makeKafkaClient({ bootstrap }), scope))
  const warnings: Array<string> = []
  const warn = (message: string) => void warnings.push(message)
  const close = async () => {
    await run(Scope.close(scope, Exit.void))
    await Promise.all([source.close(), target.close()])
  }
  return {
    source,
    target,
    warnings,
    connect,
    close,
    [Symbol.asyncDispose]: close,
    /** Returns what a newly started command has. */
    open: async (changes: Partial<Mirror> = {}): Promise<Mirror> => {
      const from = changes.source ?? (await connect(source))
      const to = changes.target ?? (await connect(target))
      const clusterId = (await run(from.metadata([]))).clusterId!
      return {
        source: from,
        target: to,
        clusterId,
        state: await run(openState(to, clusterId, warn)),
        wantsTopic: () => true,
        wantsGroup: () => true,
        warn,
        ...changes
      }
    }
  }
}

/** Lets tests share a pair: its commands see only the topics and groups whose names end with `suffix`. */
export const narrowed = (pair: Pair, suffix: string): Pair => {
  const wants = (name: string) => name.endsWith(suffix)
  return { ...pair, open: (changes) => pair.open({ wantsTopic: wants, wantsGroup: wants, ...changes }) }
}
