/**
 * `cluster add-node | remove-node | transfer-leadership`: cluster membership and the choice of controller.
 *
 * The cluster metadata stores each requested change, so the cluster completes it even if this program or its broker
 * exits early.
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

const nodeOf = (parsed: Parsed): number => readInt(parsed.arguments[0]!, "The node", 0, NODE_MAX, "a node ID")

/** Polls until the condition holds or --timeout expires. */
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
    `Node ${node} has joined the cluster. ${shared ?? ITS_SHARE}`,
    `Node ${node} will join the cluster once it is running. Start it with --node-id ${node} and two --peer ` +
      "flags: its own address and the address of an existing node."
  ])
}

const ITS_SHARE = 'New topics will use it. To move existing replicas to it, run "cluster rebalance --spread".'

const shareOut = (client: KafkaClient) =>
  Effect.gen(function* () {
    const { moves, refused } = yield* spreadReplicas(client)
    const [first] = refused
    if (first === undefined) return sayMoves(moves.length)
    const reason = `${first.topic}-${first.partition}: ${first.reason}`
    return yield* Effect.fail(new CliFailure(`Some partitions could not be reassigned. ${reason}`, EXIT_FAILED))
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
    `Node ${node} has left the cluster, and its process will exit.`,
    stuck ??
      `Node ${node} is leaving: its replicas are still being reassigned to other nodes. "cluster status" shows the progress.`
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
      ? `Node ${node} is down and cannot become the controller. Start it, or choose another node.`
      : `Node ${node} did not become the controller; another node may have won the election. Try again.`
  ])
}
