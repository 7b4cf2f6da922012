import { alterConfigs } from "@chronik-effect/client/admin/ConfigAdmin.ts"
import { clusterHealth } from "@chronik-effect/client/health/ClusterHealth.ts"
import { limitRatios } from "@chronik-effect/server/handlers/configs/LimitUsage.ts"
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
    const ratios = Effect.runSyncWith(services as Context.Context<unknown>)(limitRatios)
    expect(
      [...ratios]
        .flatMap(([limit, ratio]) => (ratio > 0 ? [limit] : []))
        .sort()
        .join(" ")
    ).toBe("configs connections group_configs groups memory partitions producers transactional_ids")
    expect(ratios.get("group_configs")).toBe(1 / 10_000)
    expect(ratios.get("producers")).toBe(2 / scene.partition(1, TOPIC)!.store.context.producerBudget.max)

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
