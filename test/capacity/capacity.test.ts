/** Applications with bugs fill nodes that have the heap of a 512 MiB container, at the default limit. */
import { STATE_KINDS, type StateKind } from "@chronik-effect/core/memory/StateKinds.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { Code } from "@chronik-effect/schemas/registry/RegistryError.ts"
import { describe, expect, it } from "vitest"
import { untilSuccess } from "../support/Until.ts"
import * as Bugs from "./Bugs.ts"
import { nameOf, PARTITIONS, repeat, TOPIC, withRetries } from "./Bugs.ts"
import { bytesPerEntry, startMeasured } from "./Estimates.ts"
import { KINDS, ROWS } from "./Kinds.ts"
import { CULPRIT, SmallNodes } from "./SmallNodes.ts"

type Row = (typeof ROWS)[number]

const TIMEOUT_MS = 1_800_000
const BILLING = "billing"
const ESTIMATE_FACTOR_MAX = 1.5
/** The entries that a command for a single entry may have to remove before a new one fits. */
const REMOVALS_MAX = 100

/** They take twice the default of `metadata.log.max.record.bytes.between.snapshots`. */
const REWRITES = 1_400

const ESTABLISHED_APPLICATION = Bugs.inTurn(
  Bugs.joinClassic(true, BILLING),
  Bugs.commit(PARTITIONS, { clientId: BILLING }),
  Bugs.initializeTransactions(BILLING),
  (nodes) => Bugs.write(PARTITIONS)(nodes, TOPIC)
)

const expectWorking = async (nodes: SmallNodes): Promise<void> =>
  expect(await withRetries(ESTABLISHED_APPLICATION, nodes, BILLING)).toEqual({ errorCode: ErrorCode.NONE })

const start = async (count: 1 | 3): Promise<SmallNodes> => {
  const nodes = await SmallNodes.start({ count, mib: 512 })
  await withRetries(Bugs.createTopic(PARTITIONS), nodes, TOPIC)
  await withRetries(Bugs.rewriteMetrics, nodes, "first")
  await expectWorking(nodes)
  return nodes
}

const fill = async (nodes: SmallNodes, { kind, label, bug, use }: Row): Promise<void> => {
  const { names, rejection } = await repeat(nodes, label, bug, { first: 1_000_000 })
  expect(rejection?.errorCode).toBe(kind.startsWith("schema") ? Code.NOT_PERMITTED : ErrorCode.POLICY_VIOLATION)
  const naming = /the limit "memory" of .* is full.*stored\.state\.max\.bytes/
  if (rejection?.errorMessage !== undefined) expect(rejection.errorMessage).toMatch(naming)
  await untilSuccess(async () => expect(nodes.running.map(({ output }) => output).join("\n")).toMatch(naming))
  if (use !== undefined) expect(await Bugs.useAll(nodes, use, names)).toEqual([])
}

/** Scrapes each node beside `doctor`, once it has loaded its groups. */
const watch = async (nodes: SmallNodes) => {
  const running = nodes.running
  for (const { port } of running) {
    await untilSuccess(async () => {
      const listed = await (await nodes.peer(port)).call(ListGroupsApi, 4, { statesFilter: ["Dead"] })
      expect(listed.errorCode).toBe(ErrorCode.NONE)
    })
  }
  const [doctor, ...ratios] = await Promise.all([nodes.command("doctor"), ...running.map((node) => nodes.ratios(node))])
  expect(nodes.running).toEqual(running)
  const fullest = (limit: string): number => Math.max(...ratios.map((one) => one[limit]!))
  return { doctor: { code: doctor.code, text: doctor.stdout.replaceAll(/\s+/g, " ") }, fullest }
}

const expectWarning = async (nodes: SmallNodes, kind: StateKind): Promise<void> => {
  const { doctor, fullest } = await watch(nodes)
  expect(fullest("memory")).toBeGreaterThan(0.95)
  expect(doctor.text).toContain(`Most of it holds ${STATE_KINDS[kind].noun}`)
  // The schema registry's requests have no client id.
  expect(doctor.text).toContain(
    `Recently, ${kind.startsWith("schema") ? "" : `client "${CULPRIT}" of `}address 127.0.0.1`
  )
  expect(doctor.text).toContain(KINDS[kind].advice)
  expect(doctor.code).toBe(0)
}

const survivesFailures = async (nodes: SmallNodes): Promise<void> => {
  await expectWorking(nodes)
  await nodes.restart()
  // A large topic must wait until the node has loaded everything, and then find no room.
  const large = await withRetries(Bugs.createTopic(9_000), nodes, "large")
  expect(large.errorCode).toBe(ErrorCode.POLICY_VIOLATION)
  await expectWorking(nodes)
  await watch(nodes)
  if (nodes.running.length === 1) return
  const failed = nodes.running.at(-1)!
  await failed.end()
  await expectWorking(nodes)
  await watch(nodes)
  expect(nodes.running).toHaveLength(2)
  // The node returns so far behind that it gets a snapshot, which it must hold beside its own image.
  expect(await repeat(nodes, "later", Bugs.rewriteMetrics, { end: REWRITES })).toMatchObject({ accepted: REWRITES })
  await failed.start()
  await watch(nodes)
}

const expectRoomAfterAdvice = async (nodes: SmallNodes, { kind, label, bug }: Row): Promise<void> => {
  // A node that has just started may still be reading its schemas.
  const before = await untilSuccess(async () => {
    const used = (await watch(nodes)).fullest(kind)
    expect(used).toBeGreaterThan(kind.startsWith("schema") ? 0.95 : 0)
    return used
  })
  let removals = 0
  await untilSuccess(async () => {
    if (removals < (KINDS[kind].isCoordinated ? 1 : REMOVALS_MAX))
      await KINDS[kind].free(nodes, nameOf(label, 1_000_000 + removals++))
    expect((await watch(nodes)).fullest(kind)).toBeLessThan(KINDS[kind].isCoordinated ? 0.1 : before)
  }, 0)
  for (let attempt = 0; ; attempt++) {
    const { errorCode } = await withRetries(bug, nodes, nameOf(label, attempt))
    if (errorCode === ErrorCode.NONE) return
    expect(removals, "the removals that have made no room").toBeLessThan(REMOVALS_MAX)
    await KINDS[kind].free(nodes, nameOf(label, 1_000_000 + removals++))
  }
}

describe.each([1, 3] as const)("on %d small nodes", { timeout: TIMEOUT_MS }, (count) => {
  const filling = ROWS.filter(({ isOnlyMeasured }) => !isOnlyMeasured)
  it.for(filling)(
    "a bug that keeps adding $what is rejected, and harms nobody else",
    { tags: ["full"] },
    async (row) => {
      await using nodes = await start(count)
      await fill(nodes, row)
      await expectWarning(nodes, row.kind)
      await survivesFailures(nodes)
      await expectRoomAfterAdvice(nodes, row)
    }
  )

  it("all kinds fill one account together", { tags: count === 1 ? [] : ["full"] }, async () => {
    await using nodes = await start(count)
    const rows = Object.keys(KINDS).map((kind) => ROWS.find((row) => row.kind === kind)!)
    await Promise.all(rows.map(({ label, bug, sample }) => repeat(nodes, label, bug, { end: Math.min(sample, 300) })))
    const groups = ROWS.find(({ label }) => label === "metadata")!
    await fill(nodes, groups)
    await Promise.all(rows.map((row) => fill(nodes, row)))
    const { fullest } = await watch(nodes)
    for (const kind of Object.keys(STATE_KINDS)) expect(fullest(kind), kind).toBeGreaterThan(0)
    await expectWarning(nodes, "groups")
    await survivesFailures(nodes)
    await expectRoomAfterAdvice(nodes, groups)
  })
})

it.for(ROWS)("the estimate of $what is close to its heap", { tags: ["full"], timeout: TIMEOUT_MS }, async (row) => {
  await using nodes = await startMeasured(1)
  const { estimated, measured } = await bytesPerEntry(nodes, row)
  const ratio = estimated / (row.reserve ?? 1) / measured
  expect(Math.max(ratio, 1 / ratio)).toBeLessThanOrEqual(ESTIMATE_FACTOR_MAX)
})
