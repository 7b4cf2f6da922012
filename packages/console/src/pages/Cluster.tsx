/** The cluster overview page: health, nodes, throughput and recent events. */

import { type May, useAllowed } from "../api/Allowed.ts"
import type { Success } from "../api/Calls.ts"
import { useOldData } from "../api/Freshness.ts"
import { useCall, useCallIf } from "../api/Hooks.ts"
import { bytes, count, plural } from "../model/Format.ts"
import { lacksController, type NodeState, nodeStateOf } from "../model/NodeStates.ts"
import { hrefOf } from "../model/Route.ts"
import { Archive } from "../parts/Archive.tsx"
import { ClientLoad } from "../parts/ClientLoad.tsx"
import { Conditions } from "../parts/Conditions.tsx"
import { InternalSwitch, isInternal, useInternalChoice } from "../parts/Internal.tsx"
import { NodeActions } from "../parts/NodeActions.tsx"
import { Problem, Unloaded } from "../parts/Notes.tsx"
import { useOrder } from "../parts/Order.ts"
import { RecentEvents } from "../parts/RecentEvents.tsx"
import { Table } from "../parts/Table.tsx"
import { Throughput } from "../parts/Throughput.tsx"

const POLL_MS = 2_000

type ClusterView = Success<"Cluster">

/** Summarizes the cluster's health in one line. */
function stateOf(view: ClusterView, self: number | undefined): readonly [well: boolean, text: string] {
  if (lacksController(view, self)) return [false, "This node has no contact with a controller"]
  const { healthy, nodes, partitions, problems = [], trouble, troubleLeftOut } = view
  const leaderless = trouble.filter(({ leader }) => leader === -1).length
  const rejecting = trouble.filter(({ rejectsWrites }) => rejectsWrites).length
  const problem = problems.find(({ kind }) => kind !== "down")
  const down = nodes.filter(({ alive }) => !alive)
  if (leaderless > 0) return [false, `${plural(leaderless, "partition has", "partitions have")} no leader`]
  if (rejecting > 0) return [false, `${plural(rejecting, "partition rejects", "partitions reject")} writes`]
  if (problem !== undefined) return [false, `Node ${problem.node} has a problem: ${problem.kind}`]
  if (down.length > 0)
    return [false, `${down.map(({ node }) => `Node ${node}`).join(", ")} ${down.length === 1 ? "is" : "are"} down`]
  const codes = new Set(view.conditions?.map(({ code }) => code))
  const behind = trouble.length + troubleLeftOut
  const some = plural(behind, "partition is", "partitions are")
  if (behind > 0) return [false, `${some} ${codes.has("under-replicated") ? "under-replicated" : "being copied"}`]
  const isPartial = codes.has("unchecked") || codes.has("topics-hidden")
  if (healthy === false) return [false, isPartial ? "The cluster is unhealthy" : "The cluster is electing leaders"]
  if (view.archive?.problems.length) return [false, "The archive has a problem"]
  const failure = view.conditions?.find(({ severity }) => severity === "problem")
  if (failure !== undefined) return [false, `The cluster has a problem: ${failure.code}`]
  if (codes.has("unchecked")) return [false, "The cluster's health is unknown, because you may not see all of it"]
  return [true, partitions === 0 && !isPartial ? "Ready for the first topic" : "All partitions are online and in sync"]
}

export function ClusterPage() {
  const { value, error } = useCall("Cluster", undefined, POLL_MS)
  const status = useCall("Status", undefined, POLL_MS).value
  const may = useAllowed("cluster")
  const isOld = useOldData().some((one) => one === error || one.tag === "Gone")
  if (value === undefined) return <Unloaded title="Cluster" error={error} />
  const [isHealthy, text] = stateOf(value, status?.node)
  const isBlind = lacksController(value, status?.node)
  return (
    <>
      <header>
        <h1 class={isHealthy && !isOld ? "state well" : "state"}>{isOld ? "The cluster's state is unknown" : text}</h1>
        {isOld && <p class="soft">The last known state: {text}.</p>}
        {isBlind && (
          <p class="warn">What this node knows about the other nodes and the partitions may be out of date.</p>
        )}
        <p class="soft">
          {plural(value.nodes.length, "node")}, {plural(value.topics, "topic")}, {plural(value.partitions, "partition")}
          ; {isBlind ? "no controller" : `node ${value.controller} is the controller`}
        </p>
        <p class="soft">
          This status does not cover consumers. <a href={hrefOf("groups")}>See whether they keep up</a>
        </p>
      </header>
      <Problem error={error} />
      <Conditions conditions={value.conditions ?? []} />
      {may("Throughput") && <Throughput />}
      <Nodes view={value} status={status} may={may} />
      {value.trouble.length > 0 && <UnhealthyPartitions view={value} />}
      {value.archive?.status && <Archive status={value.archive.status} />}
      {may("Throughput") && <ClientLoad />}
      {may("Events") && <RecentEvents />}
      {may("Events") === false && (
        <p class="soft">To see throughput and events, you need the permission "describe" on the cluster.</p>
      )}
    </>
  )
}

const TONES: Readonly<Record<NodeState, string>> = {
  up: "good",
  "up, without a controller": "warn",
  "not responding": "bad",
  down: "bad",
  unknown: "soft"
}

const StateCell = ({ state }: { readonly state: NodeState }) => <td class={TONES[state]}>{state}</td>

interface NodesProps {
  readonly view: ClusterView
  readonly status: Success<"Status"> | undefined
  readonly may: May
}

function Nodes({ view, status, may }: NodesProps) {
  const isBlind = lacksController(view, status?.node)
  const dev = useCallIf(may("DevOrder"), "DevNodes", undefined, POLL_MS)
  const order = useOrder<ClusterView["nodes"][number]>({
    Node: ({ node }) => node,
    Leaders: ({ leads }) => leads,
    Replicas: ({ replicas }) => replicas,
    Rack: ({ rack }) => rack,
    "Disk used": ({ disk }) => disk?.usedBytes,
    Free: ({ disk }) => disk?.freeBytes
  })
  return (
    <section>
      <h2>Nodes</h2>
      <Table
        columns={["Node", "Address", "State", "Leaders", "Replicas", "Rack", "Disk used", "Free", ""]}
        numbers={["Leaders", "Replicas", "Disk used", "Free"]}
        order={order}
      >
        {order.sorted(view.nodes).map((node) => (
          <tr key={node.node}>
            <th scope="row">{node.node}</th>
            <td class="code">{`${node.host}:${node.port}`}</td>
            <StateCell state={nodeStateOf(view, status?.node, node)} />
            <td class="number">{isBlind ? "–" : count(node.leads)}</td>
            <td class="number">{count(node.replicas)}</td>
            <td>{node.rack ?? "–"}</td>
            <DiskCells disk={node.disk} />
            <td class="actions">
              <NodeActions
                node={node.node}
                status={status}
                state={dev.value?.find((one) => one.node === node.node)?.state}
                onDone={dev.refresh}
              />
            </td>
          </tr>
        ))}
      </Table>
    </section>
  )
}

const DiskCells = ({ disk }: Pick<ClusterView["nodes"][number], "disk">) => (
  <>
    <td class="number">{disk === undefined ? "–" : bytes(disk.usedBytes)}</td>
    <td class="number">
      {disk?.totalBytes && disk.freeBytes !== null ? `${bytes(disk.freeBytes)} of ${bytes(disk.totalBytes)}` : "–"}
    </td>
  </>
)

const PROBLEMS_SHOWN_MAX = 50

function UnhealthyPartitions({ view: { trouble, troubleLeftOut } }: { readonly view: ClusterView }) {
  const choice = useInternalChoice()
  const internal = trouble.filter(({ topic }) => isInternal(topic))
  const rejecting = internal.filter(({ rejectsWrites }) => rejectsWrites).length
  const listed = choice.isShown ? trouble : trouble.filter(({ topic }) => !isInternal(topic))
  const more = Math.max(0, listed.length - PROBLEMS_SHOWN_MAX) + troubleLeftOut
  return (
    <section>
      <div class="line heading">
        <h2>Unhealthy partitions</h2>
        {internal.length > 0 && <InternalSwitch {...choice} />}
      </div>
      {listed.length > 0 && (
        <Table columns={["Partition", "State", "Leader", "In sync", "Out of sync"]}>
          {listed
            .slice(0, PROBLEMS_SHOWN_MAX)
            .map(({ topic, partition, leader, inSync, rejectsWrites, behind = [] }) => (
              <tr key={`${topic} ${partition}`}>
                <td>
                  <a data-row href={hrefOf("topics", topic, "partitions")} class="code">{`${topic}-${partition}`}</a>
                </td>
                <td class={rejectsWrites ? "bad" : "warn"}>{rejectsWrites ? "rejects writes" : "under-replicated"}</td>
                <td class={leader === -1 ? "bad" : ""}>{leader === -1 ? "none" : leader}</td>
                <td>{inSync.join(", ") || "none"}</td>
                <td class="warn">{behind.join(", ")}</td>
              </tr>
            ))}
        </Table>
      )}
      {more > 0 && <p class="soft">{plural(more, "other")} not shown.</p>}
      {!choice.isShown && internal.length > 0 && (
        <p class={rejecting > 0 ? "bad" : "soft"}>
          {plural(internal.length, "partition of an internal topic is", "partitions of internal topics are")} unhealthy
          {rejecting > 0 && `, and ${plural(rejecting, "rejects", "reject")} writes`}.
        </p>
      )}
    </section>
  )
}
