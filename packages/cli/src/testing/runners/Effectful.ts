/** Derives an API of effects from the kit's promise API. It runs on the caller's copy of `effect`. */
import * as Effect from "effect/Effect"

/** A wait timed out. The message has the broker's report. */
export class WaitTimedOut extends Error {
  readonly _tag = "WaitTimedOut" as const
  override readonly name = "WaitTimedOut"
}

/** Any other call of the kit failed. A wrong argument is a defect instead. */
export class KitCallFailed extends Error {
  readonly _tag = "KitCallFailed" as const
  override readonly name = "KitCallFailed"
}

export type KitError = WaitTimedOut | KitCallFailed

/** These methods only select something, so they return their result directly. */
const SELECTORS = ["topic", "group", "on", "times", "before", "after"] as const

type Method = (...args: never) => unknown

/** An object with methods is a handle, such as a topic or a fault. Everything else is data and stays as it is. */
type EffectfulValue<A> =
  A extends ReadonlyArray<unknown>
    ? A
    : A extends object
      ? [Extract<A[keyof A], Method>] extends [never]
        ? A
        : Effectful<A>
      : A

/** `A` with methods that return effects. */
export type Effectful<A> = {
  readonly [Name in keyof A]: A[Name] extends (...args: infer Args) => infer Result
    ? Name extends (typeof SELECTORS)[number]
      ? (...args: Args) => EffectfulValue<Result>
      : (...args: Args) => Effect.Effect<EffectfulValue<Awaited<Result>>, KitError>
    : EffectfulValue<A[Name]>
}

const originals = new WeakMap<object, unknown>()

/** Returns the handle of the promise API behind an effectful one, and any other value as it is. */
export const originalOf = (value: unknown): unknown => originals.get(Object(value)) ?? value

function failureOf(cause: unknown): Effect.Effect<never, KitError> {
  if (!(cause instanceof Error) || cause instanceof TypeError) return Effect.die(cause)
  const Failure = cause.name === "WaitTimeoutError" ? WaitTimedOut : KitCallFailed
  return Effect.fail(new Failure(cause.message))
}

/** Calls the kit each time the effect runs. */
export const attempt = <A>(call: () => A | Promise<A>): Effect.Effect<A, KitError> =>
  Effect.catch(Effect.tryPromise({ try: async () => call(), catch: (cause) => cause }), failureOf)

function isHandle(value: unknown): value is object {
  if (typeof value !== "object" || value === null || Array.isArray(value) || ArrayBuffer.isView(value)) return false
  const inherited =
    Object.getPrototypeOf(value) === Object.prototype
      ? []
      : Object.getOwnPropertyNames(Object.getPrototypeOf(value) ?? {})
  return [...Object.keys(value), ...inherited].some(
    (name) => name !== "constructor" && typeof Reflect.get(value, name) === "function"
  )
}

const effectfulValue = (value: unknown): unknown => (isHandle(value) ? effectful(value) : value)

/** Wraps a handle. `replaced` has the members that cannot be derived. Properties such as `hits` stay current. */
export function effectful<A extends object, B extends object = object>(
  handle: A,
  replaced?: B
): Omit<Effectful<A>, keyof B> & B {
  const memberOf = (name: string): unknown => {
    const member: unknown = Reflect.get(handle, name)
    if (typeof member !== "function") return effectfulValue(member)
    const call = (args: ReadonlyArray<unknown>): unknown => member.apply(handle, args.map(originalOf))
    return SELECTORS.some((selector) => selector === name)
      ? (...args: ReadonlyArray<unknown>) => effectfulValue(call(args))
      : (...args: ReadonlyArray<unknown>) =>
          Effect.map(
            attempt(() => call(args)),
            effectfulValue
          )
  }
  const wrapper = {}
  for (const name of Object.keys(handle)) {
    Object.defineProperty(wrapper, name, { enumerable: true, configurable: true, get: () => memberOf(name) })
  }
  originals.set(wrapper, handle)
  // The members are known only at run time.
  return Object.defineProperties(wrapper, Object.getOwnPropertyDescriptors(replaced ?? {})) as Omit<
    Effectful<A>,
    keyof B
  > &
    B
}
