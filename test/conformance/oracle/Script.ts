/**
 * The script for one seed. It finds the shared APIs, calls each once in every version, and then picks steps by weight
 * until it has sent enough requests.
 */
import { Prng } from "@chronik-effect/core/base/Prng.ts"
import { FindCoordinatorApi } from "@chronik-effect/core/protocol/messages/10_FindCoordinator.ts"
import { ListGroupsApi } from "@chronik-effect/core/protocol/messages/16_ListGroups.ts"
import { ApiVersionsApi } from "@chronik-effect/core/protocol/messages/18_ApiVersions.ts"
import { InitProducerIdApi } from "@chronik-effect/core/protocol/messages/22_InitProducerId.ts"
import { UpdateFeaturesApi } from "@chronik-effect/core/protocol/messages/57_UpdateFeatures.ts"
import { ClusterModel } from "./ClusterModel.ts"
import type { Findings } from "./Findings.ts"
import { Run } from "./Run.ts"
import type { Step } from "./Step.ts"
import { sweep } from "./steps/Sweep.ts"
import { steps } from "./steps/steps.ts"
import type { Side } from "./Wire.ts"

export interface SeedOptions {
  readonly seed: number
  /** A tag that is included in every resource name. */
  readonly tag: string
  readonly requests: number
  readonly only: string | undefined
  readonly kafka: Side
  readonly ours: Side
  readonly findings: Findings
  readonly say: (text: string) => void
}

/**
 * Waits for the coordinators. Kafka creates its internal topics on the first FindCoordinator request, and loads them
 * afterward.
 */
const warm = async (run: Run): Promise<void> => {
  const asked = { key: "warm", keyType: 0, coordinatorKeys: ["warm"] }
  const found = (response: { readonly errorCode: number }) => response.errorCode === 0
  await run.waitUntil("a group coordinator is available", FindCoordinatorApi, asked, found, 3)
  const anew = { transactionalId: null, transactionTimeoutMs: 1000 }
  await run.waitUntil("producer ids are available", InitProducerIdApi, anew, (response) => response.errorCode === 0)
  await run.waitUntil("a transaction coordinator is available", FindCoordinatorApi, { ...asked, keyType: 1 }, found, 3)
  const transactional = { ...anew, transactionalId: "warm" }
  await run.waitUntil(
    "the transaction coordinator is loaded",
    InitProducerIdApi,
    transactional,
    (response) => response.errorCode === 0
  )
  await run.waitUntil("every coordinator is loaded", ListGroupsApi, {}, (response) => response.errorCode === 0, 4)
}

const setTransactionVersion = async (run: Run): Promise<void> => {
  const level = run.usesTransactionsV2 ? 2 : 1
  for (const upgradeType of [1, 2]) {
    const featureUpdates = [{ feature: "transaction.version", maxVersionLevel: level, upgradeType }]
    await run.ask(UpdateFeaturesApi, { timeoutMs: 10_000, featureUpdates }, { from: 1 })
  }
  const client = { clientSoftwareName: "oracle", clientSoftwareVersion: "1" }
  await run.waitUntil(
    `transaction.version is ${level}`,
    ApiVersionsApi,
    client,
    ({ finalizedFeatures }) =>
      finalizedFeatures.some(
        ({ name, maxVersionLevel }) => name === "transaction.version" && maxVersionLevel === level
      ),
    3
  )
}

const chosen = (random: Prng, among: ReadonlyArray<Step>): Step => {
  let at = random.below(among.reduce((sum, { weight }) => sum + weight, 0))
  for (const each of among) {
    at -= each.weight
    if (at < 0) return each
  }
  throw new Error("the weight of a step is not an integer")
}

export const runSeed = async (play: SeedOptions): Promise<void> => {
  const { seed, findings } = play
  const random = new Prng(seed)
  const run = new Run(seed, random, play.kafka, play.ours, findings)
  await run.negotiateVersions()
  await warm(run)
  if (run.serves(UpdateFeaturesApi)) await setTransactionVersion(run)
  const model = new ClusterModel(run, play.tag)
  const among = steps.filter(
    ({ apis }) =>
      apis.every((api) => run.serves(api)) && (play.only === undefined || apis.some(({ name }) => name === play.only))
  )
  if (among.length === 0) throw new Error(`no step calls ${play.only}`)
  const [before, startedMs] = [findings.requests, performance.now()]
  if (play.only === undefined) await sweep(model)
  while (findings.requests - before < play.requests) await chosen(random, among).make(model)
  for (const topic of [...model.topics, ...model.kept]) await model.deleteTopic(topic)
  const seconds = ((performance.now() - startedMs) / 1000).toFixed(1)
  play.say(
    `seed ${seed}: ${findings.requests - before} requests in ${seconds} s, ${findings.unexplained.size} kinds of unexplained differences so far`
  )
}
