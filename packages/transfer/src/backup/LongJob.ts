/** Opens the store of a command that may run for hours. */
import { stderr, warn } from "@chronik-effect/platform/terminal/Output.ts"
import { CLEAR_LINE } from "@chronik-effect/platform/terminal/Paint.ts"
import * as Effect from "effect/Effect"
import type { Scope } from "effect/Scope"
import type { ObjectStore, StoreError } from "../objects/ObjectStore.ts"
import { openStore } from "../objects/Open.ts"
import { outlastOutages } from "../objects/Outages.ts"

/** A terminal may show a line of progress. */
const onWait = (message: string): Effect.Effect<void> =>
  Effect.sync(() => {
    if (stderr.isTerminal) stderr.print(CLEAR_LINE, "")
    warn(message)
  })

/** The store outlasts outages, and says so on stderr. */
export const openForLongJob = (location: string): Effect.Effect<ObjectStore, StoreError, Scope> =>
  Effect.map(openStore(location, process.env), (store) => outlastOutages(store, { onWait }))
