/** Stands in for `transfer/objects/Open.ts`, so that every location is a simulated bucket. */
import type * as Open from "@chronik-effect/transfer/objects/Open.ts"
import { Effect } from "effect"
import { shell } from "./Shell.ts"

export * from "@chronik-effect/transfer/objects/Open.ts"

/** A command may cache its store beyond the end of a run, so each request looks the bucket up. */
export const openStore: typeof Open.openStore = (location) =>
  Effect.succeed({
    location,
    put: (...args) =>
      shell()
        .bucket(location)
        .put(...args),
    get: (...args) =>
      shell()
        .bucket(location)
        .get(...args),
    list: (...args) =>
      shell()
        .bucket(location)
        .list(...args),
    remove: (...args) =>
      shell()
        .bucket(location)
        .remove(...args)
  })
