/**
 * Cases that operate a three-node cluster with Apache Kafka's tools: reassignments, elections, the quorum, features,
 * log directories and replica verification.
 */
import { deepEqual, equal, match } from "node:assert/strict"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import type { Finished } from "../Programs.ts"
import { type Cases, Skip } from "../Suite.ts"
import type { JavaTools } from "./JavaTools.ts"

const TOPIC = "org.apache.kafka.tools.TopicCommand"
const REASSIGN = "org.apache.kafka.tools.reassign.ReassignPartitionsCommand"
const ELECTION = "org.apache.kafka.tools.LeaderElectionCommand"
const LOG_DIRS = "org.apache.kafka.tools.LogDirsCommand"
const CLUSTER = "org.apache.kafka.tools.ClusterTool"
const QUORUM = "org.apache.kafka.tools.MetadataQuorumCommand"
const FEATURES = "org.apache.kafka.tools.FeatureCommand"
const OFFSETS = "org.apache.kafka.tools.GetOffsetShell"
const SETTLED_MS_MAX = 60_000

/** Writes a temporary JSON file, for tools that read their input from one. */
const withJson = async <A>(value: unknown, use: (path: string) => Promise<A>): Promise<A> => {
  const directory = mkdtempSync(join(tmpdir(), "chronik-tools-"))
  const path = join(directory, "orders.json")
  writeFileSync(path, JSON.stringify(value))
  try {
    return await use(path)
  } finally {
    rmSync(directory, { recursive: true })
  }
}

const everythingOf = ({ stdout, stderr }: Finished): string => `${stdout}\n${stderr}`

/** Polls until the output matches, because the tools do not wait for their operations to complete. */
const until = async (expected: RegExp, ask: () => Promise<string>): Promise<string> => {
  const deadline = performance.now() + SETTLED_MS_MAX
  for (;;) {
    const told = await ask()
    if (expected.test(told)) return told
    if (performance.now() > deadline) throw new Error(`no match for ${expected} within ${SETTLED_MS_MAX} ms:\n${told}`)
  }
}

const replicasOf = (described: string): ReadonlyArray<string> =>
  [...described.matchAll(/Replicas: ([\d,]+)/g)].map(([, replicas]) => replicas!)

export const nodesCases = async (cases: Cases, tools: JavaTools): Promise<void> => {
  const topic = ["--topic", "moved"]
  const assignment = ["--replica-assignment", "1:2:3,2:3:1"]
  await tools.admin(TOPIC, "--create", ...topic, ...assignment)
  await tools.produce("moved", ["a", "b", "c"], "--producer-property", "acks=all")
  const describe = () => tools.admin(TOPIC, "--describe", ...topic)

  await cases.add("TopicCommand shows three replicas in sync", async () => {
    const told = await until(/Partition: 1.*Isr: \d,\d,\d/, describe)
    deepEqual(replicasOf(told), ["1,2,3", "2,3,1"])
  })
  await reassignments(cases, tools, describe)
  await elections(cases, tools, describe)
  await state(cases, tools)
}

const reassignments = async (cases: Cases, tools: JavaTools, describe: () => Promise<string>): Promise<void> => {
  await cases.add(
    "ReassignPartitionsCommand generates, executes and verifies a plan, and removes its throttle",
    async () => {
      const planned = await withJson({ version: 1, topics: [{ topic: "moved" }] }, (path) =>
        tools.admin(REASSIGN, "--generate", "--broker-list", "1,2,3", "--topics-to-move-json-file", path)
      )
      match(planned, /Proposed partition reassignment configuration\s+\{"version":1/)
      const partitions = [0, 1].map((partition) => ({
        topic: "moved",
        partition,
        replicas: partition ? [3, 2] : [2, 3]
      }))
      await withJson({ version: 1, partitions }, async (path) => {
        const plan = ["--reassignment-json-file", path]
        match(
          await tools.admin(REASSIGN, "--execute", ...plan, "--throttle", "50000000"),
          /Successfully started partition reassignments for moved-0,moved-1/
        )
        await until(/moved-0 is completed[\s\S]*moved-1 is completed/, () => tools.admin(REASSIGN, "--verify", ...plan))
      })
      deepEqual(replicasOf(await describe()), ["2,3", "3,2"])
      match(await tools.admin(OFFSETS, "--topic", "moved", "--time", "-1"), /moved:0:\d[\s\S]*moved:1:\d/)
    }
  )

  await cases.add(
    "ReassignPartitionsCommand rejects unknown brokers and partitions, and finds nothing to cancel",
    async () => {
      const plan = (replicas: ReadonlyArray<number>, partition = 0) => ({
        version: 1,
        partitions: [{ topic: "moved", partition, replicas }]
      })
      await withJson(plan([9]), (path) =>
        tools.rejects(
          /Unknown broker id|INVALID_REPLICA_ASSIGNMENT/,
          REASSIGN,
          "--execute",
          "--reassignment-json-file",
          path
        )
      )
      await withJson(plan([1], 7), (path) =>
        tools.rejects(/moved-7|does not exist|not found/, REASSIGN, "--execute", "--reassignment-json-file", path)
      )
      await withJson(plan([2, 3]), async (path) =>
        match(
          await tools.admin(REASSIGN, "--cancel", "--reassignment-json-file", path),
          /None of the specified partition reassignments are active/
        )
      )
    }
  )
}

const elections = async (cases: Cases, tools: JavaTools, describe: () => Promise<string>): Promise<void> => {
  await cases.add("LeaderElectionCommand elects the preferred replicas", async () => {
    const told = await tools.admin(ELECTION, "--election-type", "preferred", "--all-topic-partitions")
    equal(/error/i.test(told), false, told)
    const described = await until(/Partition: 0\s+Leader: 2[\s\S]*Partition: 1\s+Leader: 3/, describe)
    match(described, /Isr: (2,3|3,2)/)
    match(
      await tools.admin(ELECTION, "--election-type", "unclean", "--topic", "moved", "--partition", "0"),
      /Valid replica already elected for partitions.*moved-0/
    )
  })
}

const state = async (cases: Cases, tools: JavaTools): Promise<void> => {
  await cases.add("LogDirsCommand shows the directories of each broker", async () => {
    const told = await tools.admin(LOG_DIRS, "--describe", "--topic-list", "moved")
    const { brokers } = JSON.parse(told.split("\n").find((line) => line.startsWith("{")) ?? "{}")
    const held = (brokers as ReadonlyArray<{ broker: number; logDirs: ReadonlyArray<{ partitions: [] }> }>).map(
      ({ broker, logDirs }) => [broker, logDirs.flatMap(({ partitions }) => partitions).length]
    )
    deepEqual(held.sort(), [
      [1, 0],
      [2, 2],
      [3, 2]
    ])
  })

  await cases.add("MetadataQuorumCommand describes the quorum", async () => {
    const status = await tools.admin(QUORUM, "describe", "--status")
    match(status, /LeaderId:\s+[123]\s/)
    match(status, /CurrentVoters:\s+\[.*1.*2.*3.*\]/)
    match(await tools.admin(QUORUM, "describe", "--replication"), /Leader\s*\n[\s\S]*Follower/)
  })

  await cases.add("MetadataQuorumCommand removes a voter and adds it again", () => voters(tools))

  await cases.add("ClusterTool shows the cluster id and endpoints, and cannot unregister a live broker", async () => {
    const told = (command: string, ...args: ReadonlyArray<string>) =>
      tools.attempt(CLUSTER, [command, "--bootstrap-server", tools.bootstrap, ...args]).then(everythingOf)
    match(await told("cluster-id"), /Cluster ID: [\w-]{22}/)
    if (tools.modern) match(await told("list-endpoints"), /127\.0\.0\.1\s+\d+/)
    // The 3.9 tool does not print the broker's error message.
    match(
      await told("unregister", "--id", "2"),
      tools.modern ? /Node 2 is up\. Stop it first/ : /InvalidRequestException/
    )
    match(await told("unregister", "--id", "9"), /BrokerIdNotRegistered|not registered/)
  })

  await cases.add("FeatureCommand describes and changes features", async () => {
    match(await tools.admin(FEATURES, "describe"), /Feature: metadata\.version\s+SupportedMinVersion/)
    await tools.rejects(/no\.such|not supported|[Uu]nknown/, FEATURES, "upgrade", "--feature", "no.such=1")
    const version = await tools.admin(FEATURES, "describe")
    const level = /Feature: group\.version.*FinalizedVersionLevel:\s*(\d+)/.exec(version)?.[1]
    match(
      await tools.admin(FEATURES, "upgrade", "--feature", `group.version=${level}`, "--dry-run"),
      /group\.version (can be upgraded|was upgraded) to|already/
    )
  })

  await cases.add("ReplicaVerificationTool finds the replicas in sync", async () => {
    if (tools.modern) throw new Skip("Apache Kafka 4 no longer has this tool.")
    const checking = tools.start("org.apache.kafka.tools.ReplicaVerificationTool", [
      ...["--broker-list", tools.bootstrap, "--topics-include", "moved", "--report-interval-ms", "1000", "--time", "-2"]
    ])
    const told = await checking.waitForOutput(/max lag is 0 for partition/).finally(() => checking.end())
    match(told, /max lag is 0 for partition/)
  })
}

/**
 * Removes and adds a voter as an operator would. Removal takes the voter's directory id, and adding reads the node id
 * and directory id from the node's files.
 */
const voters = async (tools: JavaTools): Promise<void> => {
  const shown = await tools.admin(QUORUM, "describe", "--replication")
  const [, node, directoryId] = /^(\d)\s+(\S{22})\s.*Follower/m.exec(shown) ?? []
  const isVoter = (status: string) => new RegExp(`CurrentVoters:.*"id": ${node},`).test(status)
  await tools.admin(QUORUM, "remove-controller", "--controller-id", node!, "--controller-directory-id", directoryId!)
  equal(isVoter(await tools.admin(QUORUM, "describe", "--status")), false)
  const directory = mkdtempSync(join(tmpdir(), "chronik-controller-"))
  try {
    const identity = ["version=1", "cluster.id=any", `node.id=${node}`, `directory.id=${directoryId}`]
    writeFileSync(join(directory, "meta.properties"), identity.join("\n"))
    const properties = join(directory, "controller.properties")
    const address = "CONTROLLER://127.0.0.1:9"
    const controller = ["process.roles=controller", `node.id=${node}`, `log.dirs=${directory}`]
    const listener = ["controller.listener.names=CONTROLLER", `listeners=${address}`, `advertised.listeners=${address}`]
    writeFileSync(
      properties,
      [...controller, ...listener, "controller.quorum.bootstrap.servers=127.0.0.1:9"].join("\n")
    )
    await tools.admin(QUORUM, "--command-config", properties, "add-controller")
  } finally {
    rmSync(directory, { recursive: true })
  }
  equal(isVoter(await tools.admin(QUORUM, "describe", "--status")), true)
}
