/** Asks all nodes of the cluster at once, and names those that give no result. */
import type { Missing } from "@chronik-effect/core/admin/ClientRates.ts"
import { Effect, Result } from "effect"
import { NodeConfig } from "../../config/NodeConfig.ts"
import { MetadataStore } from "../../metadata/MetadataStore.ts"
import { NoResponse } from "../traces/OtherNodes.ts"

/** A node that the cluster knows as down gets only this long, in case it is cut off from the controller alone. */
const FENCED_TIMEOUT_MS = 500

export interface Question<A> {
  readonly own: Effect.Effect<A>
  readonly other: (node: number, timeoutMs: number) => Effect.Effect<A, NoResponse>
  readonly timeoutMs: number
  /** The data format of the first release that has the call. An older node is not asked. */
  readonly sinceFormat?: number
  readonly oneNode?: boolean | undefined
}

export interface Answers<A> {
  /** This node comes first. */
  readonly nodes: ReadonlyArray<A & { readonly node: number }>
  readonly missing: ReadonlyArray<Missing>
}

export type AskNodes = <A extends object>(question: Question<A>) => Effect.Effect<Answers<A>>

const tooOld = (node: number): NoResponse =>
  new NoResponse({
    state: "unsupported",
    message: `Node ${node} runs an older release, which cannot report this to another node.`
  })

export const makeAskNodes: Effect.Effect<AskNodes, never, NodeConfig | MetadataStore> = Effect.gen(function* () {
  const [{ nodeId }, { image }] = [yield* NodeConfig, yield* MetadataStore]
  return <A extends object>({ own, other, timeoutMs, sinceFormat = 0, oneNode }: Question<A>) =>
    Effect.suspend(() => {
      const { brokers } = image()
      const ask = (node: number): Effect.Effect<A, NoResponse> => {
        if (node === nodeId) return own
        const { newestFormat = 0, fenced } = brokers.get(node)!
        return newestFormat < sinceFormat
          ? Effect.fail(tooOld(node))
          : other(node, fenced ? FENCED_TIMEOUT_MS : timeoutMs)
      }
      const ids = [...new Set([nodeId, ...(oneNode ? [] : [...brokers.keys()].sort((a, b) => a - b))])]
      const asked = Effect.forEach(ids, (node) => Effect.result(ask(node)), { concurrency: "unbounded" })
      return Effect.map(asked, (results) => ({
        nodes: results.flatMap((one, i) => (Result.isSuccess(one) ? [{ node: ids[i]!, ...one.success }] : [])),
        missing: results.flatMap((one, i) =>
          Result.isFailure(one) ? [{ node: ids[i]!, problem: one.failure.message }] : []
        )
      }))
    })
})
