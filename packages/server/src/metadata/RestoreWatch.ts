/** Lets the parts that serve clients stop during a cluster's restore, which another node can begin at any time. */
import { isRestoring } from "@chronik-effect/core/metadata/RestoreVariables.ts"
import { Effect, type Scope } from "effect"
import { MetadataStore } from "./MetadataStore.ts"

/** Tells the listener whether a restore is running, now and after each change, until the scope closes. */
export const watchRestore = Effect.fnUntraced(function* (
  listener: (isRestoring: boolean) => void
): Effect.fn.Return<void, never, MetadataStore | Scope.Scope> {
  const metadata = yield* MetadataStore
  let current = isRestoring(metadata.image())
  listener(current)
  const unsubscribe = metadata.subscribe((_, image) => {
    if (isRestoring(image) === current) return
    current = !current
    listener(current)
  })
  yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
})
