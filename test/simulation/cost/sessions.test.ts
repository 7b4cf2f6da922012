/** An abandoned fetch session stays until its room is needed, so it must hold little memory. */
import { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { FetchTargets } from "@chronik-effect/server/handlers/fetch/FetchTargets.ts"
import { assert, expect, it, onTestFinished, vi } from "vitest"
import { Producer, startConsumer, withTopic } from "./Everyday.ts"

it("a fetch session keeps neither a metadata image nor its first response", () =>
  withTopic(1, 3, (scene) => {
    const due = vi.spyOn(FetchTargets.prototype, "due")
    onTestFinished(() => due.mockRestore())
    const consumer = startConsumer(scene, [0, 1, 2], true)
    new Producer(scene, 1).send(0)
    scene.until("the record arrives", () => consumer.records === 1)
    const targets = due.mock.contexts.at(-1)
    assert(targets instanceof FetchTargets)
    expect.soft(targets.all().map(({ idleResponse }) => idleResponse)).toEqual([undefined, undefined, undefined])
    expect(due.mock.lastCall![0].some((value) => value instanceof MetadataImage)).toBe(false)
  }))
