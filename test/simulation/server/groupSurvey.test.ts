/** Which logs a node's survey of its groups reads. */

import { MetadataStore } from "@chronik-effect/server/metadata/MetadataStore.ts"
import { makeGroupSurvey, type TopicSurvey } from "@chronik-effect/server/progress/GroupSurvey.ts"
import { Context, Effect } from "effect"
import { expect, it } from "vitest"
import { makeProducer } from "../../support/Producer.ts"
import { TOPIC, withTopic } from "../cost/Everyday.ts"
import type { Scene } from "./scenes/Scene.ts"

const write = (scene: Scene, partition: number): unknown =>
  scene.ask("a record", (kafka) =>
    Effect.flatMap(makeProducer(kafka, { idempotent: false }), ({ send }) => send(TOPIC, partition, [{ value: null }]))
  )

/** Surveys a group that has committed offset 0 in these partitions. */
const surveyAt = (scene: Scene, node: number, partitions: ReadonlyArray<number>): TopicSurvey => {
  const standing = {
    topic: TOPIC,
    committed: 0,
    committedAtMs: 0,
    hasMember: false,
    moves: undefined,
    tenure: undefined
  }
  const standings = partitions.map((partition) => ({ ...standing, partition }))
  const group = { groupId: "g", groupState: "Empty", groupType: "classic", members: 0, standings }
  const { process, services } = scene.cluster.node(node)
  const found: Array<TopicSurvey> = []
  const survey = Effect.flatMap(makeGroupSurvey, (run) =>
    run("local")([group], ({ topics }) => found.push(...topics!))
  ).pipe(Effect.provideContext(services as Context.Context<Effect.Services<typeof makeGroupSurvey>>))
  Effect.runSync(scene.ended("the survey", scene.start(survey, scene.cluster.clientIn(process!))))
  return found[0]!
}

it("counts the partitions that have records but no commit, whatever the group has committed in empty ones", () =>
  withTopic(1, 4, (scene) => {
    for (const partition of [0, 1]) write(scene, partition)
    expect(surveyAt(scene, 1, [0, 2])).toMatchObject({ sums: { lag: 1 }, omitted: 1 })
  }))

it("takes no lag from a replica that is out of sync", () =>
  withTopic(
    3,
    3,
    (scene) => {
      const [leader, node] = scene.othersThan(scene.controller) as [number, number]
      const partition = leader - 1
      expect(surveyAt(scene, node, [partition]).sums).toMatchObject({ lag: 0, unknown: 0 })
      scene.part(node, [leader])
      write(scene, partition)
      const metadata = Context.get(scene.cluster.node(node).services!, MetadataStore)
      scene.until("it is out of sync", () => !metadata.image().topic(TOPIC)!.partitions[partition]!.isr.includes(node))
      expect(surveyAt(scene, node, [partition]).sums).toMatchObject({ lag: undefined, unknown: 1 })
    },
    { "replica.lag.time.max.ms": "1000" }
  ))
