/**
 * Tracks whether this process runs mutated source. `applyMutation.ts` sets the flag once it has changed the files, and the
 * worker reads it.
 */
const KEY = Symbol.for("chronik-effect.planted")

const flags = globalThis as { [KEY]?: boolean }

export const markMutated = (): void => {
  flags[KEY] = true
}

export const isMutated = (): boolean => flags[KEY] === true
