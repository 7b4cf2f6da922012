/** Finds the actors of a simulated node, so that a test can watch or change what they receive. */
import { assert } from "@chronik-effect/core/base/Assert.ts"
import { Actor } from "@chronik-effect/server/actor/Actor.ts"
import { Fibers } from "@chronik-effect/server/observe/Fibers.ts"
import { Context } from "effect"
import type { ServerNode } from "./ServerNode.ts"

export const actorOf = <Message, Signal = never>({ services }: ServerNode, name: string): Actor<Message, Signal> => {
  const { entries } = Context.get(services!, Fibers)
  const actor = [...entries].find(({ options }) => options.name === name)?.options.actor
  assert(actor instanceof Actor, `the node must have an actor called ${name}`)
  return actor
}

/** Makes an actor lose some of its messages. Returns the function that ends the fault. */
export const dropMessages = <Message>(
  node: ServerNode,
  name: string,
  isLost: (message: Message) => boolean
): (() => void) => {
  const actor = actorOf<Message>(node, name)
  const tell = actor.tell.bind(actor)
  actor.tell = (message) => (isLost(message) ? undefined : tell(message))
  return () => {
    actor.tell = tell
  }
}
