/** Checks the shape of parsed JSON, for code that a standalone node loads. Effect's `Schema` would slow down its start. */

export type Shape<A> = (value: unknown) => value is A

export const isText: Shape<string> = (value) => typeof value === "string"
export const isNumber: Shape<number> = (value) => typeof value === "number"

const isObject = (value: unknown): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && !Array.isArray(value)

export const oneOf =
  <const A>(...allowed: ReadonlyArray<A>): Shape<A> =>
  (value): value is A =>
    allowed.some((one) => one === value)

export const either =
  <A, B>(first: Shape<A>, second: Shape<B>): Shape<A | B> =>
  (value): value is A | B =>
    first(value) || second(value)

export const optional = <A>(shape: Shape<A>): Shape<A | undefined> => either(shape, oneOf(undefined))

export const listOf =
  <A>(item: Shape<A>): Shape<ReadonlyArray<A>> =>
  (value): value is ReadonlyArray<A> =>
    Array.isArray(value) && value.every(item)

export const recordOf =
  <A>(item: Shape<A>): Shape<Readonly<Record<string, A>>> =>
  (value): value is Readonly<Record<string, A>> =>
    isObject(value) && Object.values(value).every(item)

/** Needs a check for every field of `A`, and allows further fields. */
export const structOf = <A>(fields: { readonly [Key in keyof Required<A>]: Shape<A[Key]> }): Shape<A> => {
  const checks = Object.entries<Shape<unknown>>(fields)
  return (value): value is A => isObject(value) && checks.every(([key, isValid]) => isValid(value[key]))
}
