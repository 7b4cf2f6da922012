/** Links a handle of the Effect API to the handle of the promise API behind it. */

/** A registered symbol, because each runner's entry point is bundled with its own copy of this module. */
export const ORIGINAL: symbol = Symbol.for("chronik-effect/testing/Original")

/** Returns the handle behind an effectful one, and any other value as it is. */
export const originalOf = <A>(value: A): A => Object(value)[ORIGINAL] ?? value
