/** Watches a folder and calls back when something in it changes. */
import { watch } from "node:fs"
import { reasonOf } from "@chronik-effect/platform/runtime/Thrown.ts"
import { Effect, type Scope } from "effect"

/** Watches `path`. `failed` receives the reason if watching cannot start or has stopped. */
export const watchFolder = (
  path: string,
  changed: () => void,
  failed: (reason: string) => void
): Effect.Effect<void, never, Scope.Scope> =>
  Effect.asVoid(
    Effect.acquireRelease(
      Effect.sync(() => {
        try {
          // The watcher must not keep the process alive.
          const watcher = watch(path, { persistent: false }, changed)
          watcher.on("error", (error) => failed(reasonOf(error)))
          return watcher
        } catch (error) {
          failed(reasonOf(error))
          return undefined
        }
      }),
      (watcher) => Effect.sync(() => watcher?.close())
    )
  )
