import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { deleteGroup, setGroupOffsets } from "@chronik-effect/client/admin/GroupAdmin.ts"
import { clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { limitUsages } from "@chronik-effect/server/handlers/configs/LimitUsage.ts"
import { type Context, Effect } from "effect"
import { expect, it } from "vitest"
import { playScene, type Scene } from "./scenes/Scene.ts"
import { TOPIC, Volumes } from "./scenes/Volumes.ts"
import { Writer } from "./scenes/Writer.ts"

it("a node counts what fills its limits, and warns from 80% on, but not every minute", () => {
  const play = (scene: Scene): void => {
    new Volumes(scene, [1]).write()
    const writer = new Writer("id", 2)
    scene.ask("the transactional id", writer.initialize)
    scene.ask("the group", (kafka) => writer.commitOffset(kafka, "g", TOPIC, 0))
    const change = { _tag: "Set", name: "share.auto.offset.reset", value: "earliest" } as const
    scene.ask("the config", (kafka) => alterConfigs(kafka, { kind: "group", name: "s" }, [change]))
    const { services, warnings } = scene.cluster.node(1)
    const used = Effect.runSyncWith(services as Context.Context<unknown>)(limitUsages).filter(([, count]) => count > 0)
    expect(Object.fromEntries(used)).toEqual({
      memory: expect.any(Number),
      producers: 2,
      transactional_ids: 1,
      groups: 1,
      group_configs: 1,
      connections: expect.any(Number)
    })

    const budget = scene.partition(1, TOPIC)!.store.context.producerBudget
    const warningsAt = (ratio: number) => {
      budget.used = Math.ceil(budget.max * ratio)
      warnings.clear()
      scene.pass(70_000)
      return [...warnings]
    }
    expect(warningsAt(0.79)).toEqual([])
    expect(warningsAt(0.8)).toEqual([expect.stringMatching(/"producers" is 80% full.*has the most producer states/)])
    expect(warningsAt(0.81)).toEqual([])
    expect(scene.ask("the health", clusterHealth).warnings).toEqual([
      expect.stringContaining('"producers" is 81% full')
    ])
  }
  playScene({ name: "limits", nodes: 1, play })
})

it("the estimate of memory follows a group's offsets, also across a restart", () => {
  const play = (scene: Scene): void => {
    const volumes = new Volumes(scene, [1])
    const bytes = (): number =>
      Object.fromEntries(Effect.runSyncWith(scene.cluster.node(1).services as Context.Context<unknown>)(limitUsages))
        .memory
    const afterCommit = (metadata: string): number => {
      scene.ask("the commit", (kafka) =>
        setGroupOffsets(kafka, "g", [{ topic: TOPIC, partition: 0, offset: 0, metadata }])
      )
      return bytes()
    }
    const small = afterCommit("")
    expect(afterCommit("x".repeat(4_000))).toBe(small + 4_000)
    volumes.swap(1, volumes.stop(1))
    volumes.mustServe(1)
    expect(afterCommit("")).toBe(small)
    scene.ask("the deletion", (kafka) => deleteGroup(kafka, "g"))
    expect(bytes()).toBe(0)
  }
  playScene({ name: "memory", nodes: 1, play })
})
