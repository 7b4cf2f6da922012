/**
 * `cluster add-node | remove-node | transfer-leadership`: cluster membership and the choice of controller.
 *
 * The cluster metadata stores each requested change, so the cluster completes it even if this program or its broker
 * exits early.
 */

import { clusterStatus } from "@chronik-effect/client/admin/ClusterAdmin.ts"
import {
  describeQuorum,
  leavingProblem,
  setDesiredMembership,
  transferController
} from "@chronik-effect/client/admin/MemberAdmin.ts"
import type { ClientError } from "@chronik-effect/client/connection/ClientError.ts"
import type { KafkaClient } from "@chronik-effect/client/connection/KafkaClient.ts"
import { SAFE_REPLICAS } from "@chronik-effect/core/metadata/Replicas.ts"
import { command, flagText } from "@chronik-effect/core/text/Command.ts"
import { nodeRemoval } from "@chronik-effect/plans/kinds/Nodes.ts"
import { spreadReplicas } from "@chronik-effect/plans/kinds/Replicas.ts"
import { readInt } from "@chronik-effect/platform/input/Values.ts"
import { CliFailure, EXIT_FAILED } from "@chronik-effect/platform/terminal/CliFailure.ts"
import { print } from "@chronik-effect/platform/terminal/Output.ts"
import * as Effect from "effect/Effect"
import * as Schedule from "effect/Schedule"
import type { Parsed } from "../../args/Command.ts"
import { isSet } from "../../args/Flags.ts"
import { runChange } from "../../connect/Confirm.ts"
import { requireAccepted } from "../../connect/Rehearsed.ts"
import { withClient } from "../../connect/WithClient.ts"
import { printDryRun } from "../../render/dryRun.ts"
import { describeSpread } from "./ClusterMoves.ts"

const NODE_MAX = 2_147_483_647
const POLL_MS = 200

const nodeOf = (parsed: Parsed): number => readInt(parsed.arguments[0]!, "The node", 0, NODE_MAX, "a node ID")

/** Polls until the condition holds or --timeout expires. Returns whether the condition holds. */
const until = <A>(
  client: KafkaClient,
  poll: Effect.Effect<A, ClientError>,
  isDone: (found: A) => boolean
): Effect.Effect<boolean, ClientError> =>
  poll.pipe(
    Effect.repeat({ until: isDone, schedule: Schedule.spaced(POLL_MS) }),
    Effect.as(true),
    Effect.timeoutOrElse({ duration: client.timeoutMs, orElse: () => Effect.succeed(false) })
  )

function report(parsed: Parsed, node: number, done: boolean, messages: readonly [done: string, open: string]): number {
  const message = messages[done ? 0 : 1]
  print(isSet(parsed, "json") ? JSON.stringify({ node, done, message }) : message)
  return done ? 0 : EXIT_FAILED
}

export async function addNode(parsed: Parsed): Promise<number> {
  const node = nodeOf(parsed)
  const membership = isSet(parsed, "observer") ? "observer" : "member"
  if (isSet(parsed, "dry-run")) {
    await withClient(parsed, (client) => setDesiredMembership(client, node, membership, true))
    printDryRun(parsed, [
      `Node ${node} will be ${membership === "observer" ? "an observer in" : "a member of"} the cluster once it is running.`,
      ...(isSet(parsed, "spread") ? ["The replicas will then be spread evenly across all nodes."] : [])
    ])
    return 0
  }
  const hasJoined = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      yield* setDesiredMembership(client, node, membership)
      const poll = Effect.all([clusterStatus(client), describeQuorum(client)])
      return yield* until(client, poll, ([{ nodes }, { voters, observers }]) => {
        const takesPart = [...voters, ...observers].includes(node)
        return takesPart && nodes.some((one) => one.node === node && one.alive)
      })
    })
  )
  const shared =
    hasJoined && isSet(parsed, "spread") ? await withClient(parsed, (client) => spread(parsed, client)) : undefined
  return report(parsed, node, hasJoined, [
    `Node ${node} has joined the cluster. ${shared ?? SPREAD_HINT}`,
    `Node ${node} will join the cluster once it is running. Start it with ${flagText({ "--node-id": node })} and two --peer ` +
      "flags: its own address and the address of an existing node. If it is already running, check that it has the same " +
      "release as the other nodes."
  ])
}

const SPREAD_HINT =
  'New topics will use it. To move existing replicas to it, run "cluster rebalance --spread". To also give every ' +
  `topic ${SAFE_REPLICAS} replicas, run "${command("cluster rebalance", { "--replication-factor": SAFE_REPLICAS })}".`

const spread = (parsed: Parsed, client: KafkaClient) =>
  Effect.gen(function* () {
    const done = yield* runChange(parsed, spreadReplicas, client, { call: "spreadReplicas" })
    const first = done?.result.refused[0]
    if (first === undefined) return done && describeSpread(done.result.moves)
    const reason = `${first.topic}-${first.partition}: ${first.reason}`
    return yield* Effect.fail(new CliFailure(`Some partitions could not be reassigned. ${reason}`, EXIT_FAILED))
  })

export async function removeNode(parsed: Parsed): Promise<number> {
  const node = nodeOf(parsed)
  const change = { call: "removeNode", node, fewerReplicas: isSet(parsed, "fewer-replicas") } as const
  const outcome = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      if (!(yield* runChange(parsed, nodeRemoval("--fewer-replicas"), client, change))) return undefined
      const poll = Effect.all([clusterStatus(client), describeQuorum(client)])
      const hasLeft = yield* until(client, poll, ([{ nodes }, { voters, observers }]) => {
        const takesPart = [...voters, ...observers].includes(node)
        return !takesPart && nodes.every((one) => one.node !== node)
      })
      return { hasLeft, stuck: hasLeft ? undefined : leavingProblem(yield* clusterStatus(client), node) }
    })
  )
  if (outcome === undefined) return 0
  const { hasLeft, stuck } = outcome
  return report(parsed, node, hasLeft, [
    `Node ${node} has left the cluster, and its process will exit.`,
    stuck ??
      `Node ${node} is leaving: its replicas are still being reassigned to other nodes. "cluster status" shows the progress.`
  ])
}

const previewTransfer = Effect.fnUntraced(function* (parsed: Parsed, client: KafkaClient, node: number) {
  yield* requireAccepted(transferController(client, node))
  const { leader } = yield* describeQuorum(client)
  printDryRun(parsed, leader === node ? [] : [`Node ${node} will become the controller.`])
})

export async function transferLeadership(parsed: Parsed): Promise<number> {
  const node = nodeOf(parsed)
  const outcome = await withClient(parsed, (client) =>
    Effect.gen(function* () {
      const { nodes } = yield* clusterStatus(client)
      if (nodes.some((one) => one.node === node && !one.alive)) return "gone"
      if (isSet(parsed, "dry-run")) return yield* previewTransfer(parsed, client, node)
      const [rejected] = yield* transferController(client, node)
      if (rejected !== undefined) return yield* Effect.fail(new CliFailure(rejected.reason, EXIT_FAILED))
      return (yield* until(client, describeQuorum(client), ({ leader }) => leader === node)) ? "leads" : "follows"
    })
  )
  if (outcome === undefined) return 0
  return report(parsed, node, outcome === "leads", [
    `Node ${node} is the controller.`,
    outcome === "gone"
      ? `Node ${node} is down and cannot become the controller. Start it, or choose another node.`
      : `Node ${node} did not become the controller; another node may have won the election. Try again.`
  ])
}
