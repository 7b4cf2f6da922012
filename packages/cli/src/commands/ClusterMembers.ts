/**
 * `cluster add-node | remove-node | transfer-leadership`: who belongs to the cluster, and who is its controller.
 *
 * Each order is a wish that the metadata keeps: when this program ends early, or its broker does, the cluster goes on with it.
 */
import type { ClientError } from "@chronik-effect/server/client/kafka/ClientError.ts"
import { clusterStatus, spreadReplicas } from "@chronik-effect/server/client/kafka/ClusterAdmin.ts"
import type { KafkaClient } from "@chronik-effect/server/client/kafka/KafkaClient.ts"
import {
  describeQuorum,
  leadMetadata,
  leavingProblem,
  removalProblem,
  setStanding
} from "@chronik-effect/server/client/kafka/MemberAdmin.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Parsed } from "../args/Command.ts"
import { CliFailure, EXIT_FAILED } from "../CliFailure.ts"
import { readInt } from "../settings/Setting.ts"
import { sayMoves } from "./ClusterMoves.ts"
import { print, switched } from "./Flags.ts"
import { withClient } from "./WithClient.ts"

const NODE_MAX = 2_147_483_647
const LOOK_MS = 200

const nodeOf = (parsed: Parsed): number => readInt(parsed.arguments[0]!, "the node", 0, NODE_MAX, "a node's number")

/** Looks until it is so, or until --timeout is over. */
const until = <A>(
  client: KafkaClient,
  look: Effect.Effect<A, ClientError>,
  fits: (found: A) => boolean
): Effect.Effect<boolean, ClientError> =>
  look.pipe(
    Effect.repeat({ until: fits, schedule: Schedule.spaced(LOOK_MS) }),
    Effect.as(true),
    Effect.timeoutOrElse({ duration: client.timeoutMs, orElse: () => Effect.succeed(false) })
  )

function tell(parsed: Parsed, node: number, done: boolean, sentences: readonly [done: string, open: string]): number {
  const sentence = sentences[done ? 0 : 1]
  print(switched(parsed, "json") ? JSON.stringify({ node, done, message: sentence }) : sentence)
  return done ? 0 : EXIT_FAILED
}

export async function addNode(parsed: Parsed): Promise<number> {
  const node = nodeOf(parsed)
  const isThere = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      yield* setStanding(client, node, switched(parsed, "observer") ? "observer" : "member")
      const look = Effect.all([clusterStatus(client), describeQuorum(client)])
      return yield* until(client, look, ([{ nodes }, { voters, observers }]) => {
        const takesPart = [...voters, ...observers].includes(node)
        return takesPart && nodes.some((one) => one.node === node && one.alive)
      })
    })
  )
  const shared = isThere && switched(parsed, "spread") ? await withClient(parsed, shareOut) : undefined
  return tell(parsed, node, isThere, [
    `Node ${node} belongs to the cluster. ${shared ?? ITS_SHARE}`,
    `Node ${node} will be taken in when it is there: start it with --node-id ${node}, its own --peer address and that of a node of the cluster.`
  ])
}

const ITS_SHARE =
  'New topics use it; what is there stays where it is until "cluster rebalance --spread" gives each node its share.'

const shareOut = (client: KafkaClient) =>
  Effect.gen(function* () {
    const { moves, refused } = yield* spreadReplicas(client)
    const [first] = refused
    if (first === undefined) return sayMoves(moves.length)
    const reason = `${first.topic}-${first.partition}: ${first.reason}`
    return yield* Effect.fail(new CliFailure(`Not every partition could be moved. ${reason}`, EXIT_FAILED))
  })

export async function removeNode(parsed: Parsed): Promise<number> {
  const node = nodeOf(parsed)
  const { isGone, stuck } = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      const problem = removalProblem(yield* clusterStatus(client), node, "--fewer-replicas")
      if (problem !== undefined && !switched(parsed, "fewer-replicas")) {
        return yield* Effect.fail(new CliFailure(problem, EXIT_FAILED))
      }
      yield* setStanding(client, node, "leaving")
      const look = Effect.all([clusterStatus(client), describeQuorum(client)])
      const isGone = yield* until(client, look, ([{ nodes }, { voters, observers }]) => {
        const takesPart = [...voters, ...observers].includes(node)
        return !takesPart && nodes.every((one) => one.node !== node)
      })
      return { isGone, stuck: isGone ? undefined : leavingProblem(yield* clusterStatus(client), node) }
    })
  )
  return tell(parsed, node, isGone, [
    `Node ${node} has left the cluster, and its process ends.`,
    stuck ?? `Node ${node} is leaving: what it has still moves to the others. "cluster status" shows how far it is.`
  ])
}

export async function transferLeadership(parsed: Parsed): Promise<number> {
  const node = nodeOf(parsed)
  const outcome = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      const { nodes } = yield* clusterStatus(client)
      if (nodes.some((one) => one.node === node && !one.alive)) return "gone"
      const [refused] = yield* leadMetadata(client, node)
      if (refused !== undefined) return yield* Effect.fail(new CliFailure(refused.reason, EXIT_FAILED))
      return (yield* until(client, describeQuorum(client), ({ leader }) => leader === node)) ? "leads" : "follows"
    })
  )
  return tell(parsed, node, outcome === "leads", [
    `Node ${node} is the controller.`,
    outcome === "gone"
      ? `Node ${node} is gone, and cannot be the controller: start it, or name another.`
      : `Node ${node} has not become the controller: another one may be quicker to answer. Ask again.`
  ])
}
