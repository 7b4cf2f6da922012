/**
 * A sender or a consumer on the built topics library: `node instance.ts SETTINGS`, with `Settings` in JSON.
 *
 * All instances append to one journal synchronously, so its lines are in the order of time and survive kill -9.
 */
import { openSync, writeSync } from "node:fs"
import type * as Library from "@chronik-effect/topics/index.ts"
import { Effect, Layer, Logger } from "effect"
import { Entry, type Event, handlerOf, keepSending, LOST } from "../../../packages/topics/test/History.ts"

export interface Settings {
  readonly connection: Library.TopicsOptions
  readonly journal: string
  readonly topic: string
  readonly role: { readonly group: string; readonly who: string } | { readonly pauseMs: number }
}

/** A variable, because the type check must not depend on a build. */
const LIBRARY: string = "chronik-effect/topics"

const { Topic, Topics }: typeof Library = await import(LIBRARY)
const { connection, journal, topic, role }: Settings = JSON.parse(process.argv[2]!)
const Entries = Topic.make(topic, Entry, { key: ({ key }) => key })
const file = openSync(journal, "a")
const note = (event: Event): void => void writeSync(file, `${JSON.stringify(event)}\n`)

const logger = Logger.make(({ message, logLevel }) => {
  console.error(`${new Date().toISOString()} ${JSON.stringify(role)} ${logLevel} ${message}`)
  if ("who" in role && LOST.test(String(message))) note({ type: "lost", who: role.who })
})

const stop = new AbortController()
const stopped = Effect.callback<void>((resume) => {
  if (stop.signal.aborted) resume(Effect.void)
  else stop.signal.addEventListener("abort", () => resume(Effect.void))
})
process.on("SIGTERM", () => stop.abort())
// The pipe closes if the parent dies.
process.stdin.on("end", () => process.exit(1)).resume()

const work: Effect.Effect<void, unknown, Library.Topics> =
  "who" in role
    ? Effect.raceFirst(Entries.consume(handlerOf(role.who, note), { group: role.group }), stopped)
    : keepSending(Entries, note, { pauseMs: role.pauseMs, isStopped: () => stop.signal.aborted })
await Effect.runPromise(Effect.provide(work, Layer.merge(Topics.layer(connection), Logger.layer([logger]))))
// The process must end by itself, so that a socket or timer that the library leaves behind is noticed.
process.stdin.destroy()
