/** Plants defects in the actors of a simulated cluster. */
import type { Actor } from "@chronik-effect/server/actor/Actor.ts"
import { Deferred, Effect, type Fiber, type Tracer } from "effect"
import { expect, vi } from "vitest"
import { ServerCluster } from "./ServerCluster.ts"
import type { ServerNode } from "./ServerNode.ts"
import { Scene } from "./scenes/Scene.ts"

interface Tagged {
  readonly _tag: string
}

/** One input for each tag of a union, so that a new tag fails the type check until it is tested. */
type EachOf<Input extends Tagged> = { readonly [Tag in Input["_tag"]]: Omit<Extract<Input, { _tag: Tag }>, "_tag"> }

export const inputsOf = <Input extends Tagged>(table: EachOf<Input>): ReadonlyArray<Input> =>
  // `Object.entries` loses the link between a tag and its fields, which `EachOf` has checked.
  Object.entries<object>(table).map(([_tag, fields]) => ({ _tag, ...fields }) as Input)

export const inCluster = (play: (scene: Scene) => void, tracer?: Tracer.Tracer) => (): void =>
  ServerCluster.simulated(() => {
    const scene = new Scene(3, undefined, ["fsyncJitterMs=0.1"])
    const { network } = scene.cluster
    const run = network.run.bind(network)
    if (tracer !== undefined) network.run = (process, effect) => run(process, Effect.withTracer(effect, tracer))
    scene.begin()
    play(scene)
  })

export const startOn = <A, E>(scene: Scene, { process }: ServerNode, effect: Effect.Effect<A, E>): Fiber.Fiber<A, E> =>
  process!.call(() => scene.cluster.network.run(process!, effect))

/** Sends an input that makes the actor throw, and checks that the input's own sender is not left waiting. */
export const plant = <M extends Tagged, S extends Tagged>(
  node: ServerNode,
  actor: Actor<M, S>,
  input: { readonly message: M } | { readonly signal: S }
): void => {
  const sent = "message" in input ? input.message : input.signal
  const spy = vi.spyOn(actor.behavior, "message" in input ? "receive" : "onSignal").mockImplementationOnce(() => {
    throw new Error(`planted at ${sent._tag}`)
  })
  node.process!.call(() => {
    if ("message" in input) actor.tell(input.message)
    else actor.signal(input.signal)
    actor.flush()
  })
  expect(spy.mock.calls[0]?.[0]).toBe(sent)
  spy.mockRestore()
  if ("reply" in sent && Deferred.isDeferred(sent.reply))
    expect(Deferred.isDoneUnsafe(sent.reply), sent._tag).toBe(true)
}

export const expectExit = (scene: Scene, node: ServerNode, reason: string): void => {
  scene.until("the node exits", () => !node.up)
  expect(scene.cluster.unexplained.splice(0)).toEqual([expect.stringContaining(reason)])
  scene.until("the node is back", () => scene.cluster.serves)
}
