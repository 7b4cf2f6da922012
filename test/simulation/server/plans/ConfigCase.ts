/** The case of `alterConfigs`. Its changes are mostly those that delete records, which `Losses.ts` checks. */

import { isDeepStrictEqual } from "node:util"
import { deleteTopic } from "@chronik-effect/client/admin/TopicAdmin.ts"
import { TOPIC_CONFIGS } from "@chronik-effect/core/config/TopicConfig.ts"
import type { ChangeOf } from "@chronik-effect/plans/engine/Plan.ts"
import { SHARE_GROUP } from "../clients/ShareWorld.ts"
import { HOUR_MS } from "../expiry/Ledger.ts"
import type { Case } from "./Cases.ts"
import { type SeededCluster, TOPICS } from "./SeededCluster.ts"

type Change = ChangeOf<"alterConfigs">
type Edit = Pick<Change, "set" | "reset">

function choose(world: SeededCluster): Omit<Change, "call"> {
  const { random } = world
  const ms = String(random.pick([1, 15, 24, 48, 100, 200]) * HOUR_MS)
  const bytes = String(random.pick([0, 300, 1_000]))
  if (random.chance(0.1))
    return { kind: "group", name: SHARE_GROUP, set: { "share.auto.offset.reset": random.pick(["earliest", "latest"]) } }
  if (random.chance(0.15)) {
    const edits: ReadonlyArray<Edit> = [
      { set: { "log.retention.ms": ms } },
      { set: { "log.retention.bytes": bytes } },
      { set: { "log.cleanup.policy": "compact" } },
      { reset: ["log.retention.ms", "log.retention.bytes", "log.cleanup.policy"] }
    ]
    return { kind: "broker", name: "", ...random.pick(edits) }
  }
  const name = random.pick(TOPICS)
  if (random.chance(0.5)) {
    world.ask((kafka) => deleteTopic(kafka, name))
    world.replenish()
  }
  const own: Readonly<Record<string, ReadonlyArray<Edit>>> = {
    events: [
      { set: { "cleanup.policy": "compact" } },
      { set: { "cleanup.policy": "compact,delete", "retention.ms": ms } }
    ],
    table: [
      { set: { "cleanup.policy": "delete" } },
      { set: { "cleanup.policy": "compact,delete", "retention.ms": ms } }
    ],
    tiered: [{ set: { "remote.storage.enable": "false" } }, { set: { "local.retention.ms": "1" } }],
    jobs: [{ set: { "retention.unfinished": "expire" } }, { reset: ["retention.unfinished"] }],
    mirrored: [{ reset: ["import.source"] }, { set: { "retention.ms": ms }, reset: ["import.source"] }]
  }
  const common: ReadonlyArray<Edit> = [
    { set: { "retention.ms": ms } },
    { set: { "retention.bytes": bytes } },
    { reset: ["retention.ms"] }
  ]
  return { kind: "topic", name, ...random.pick([...common, common[0]!, ...own[name]!, ...own[name]!]) }
}

export const configCase: Case<Change> = {
  rounds: 6,
  choose,
  check: (effect, account, { kind, name: resource }) => {
    const { before, after } = account
    if (effect.name === undefined) {
      const heirs = [...after.configs].filter(
        ([one, values]) => one.startsWith("topic/") && !isDeepStrictEqual(values, before.configs.get(one))
      )
      return account.equal("the topics that inherit the change", effect.count, heirs.length)
    }
    const root = { topic: `topics/${resource}/configs`, group: `groupConfigs/${resource}`, broker: "brokerConfigs/" }[
      kind
    ]
    // A topic lists a config that Kafka lacks only if it is set.
    const hidden = TOPIC_CONFIGS.get(effect.name)?.default ?? null
    const real = [before, after].map(({ configs }) => configs.get(`${kind}/${resource}`)?.get(effect.name!) ?? hidden)
    account.covers(`${root}/${effect.name}`)
    account.equal(`the values of ${effect.name}`, [effect.from, effect.to], real)
  }
}
