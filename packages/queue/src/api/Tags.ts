/** Recognizes the queue's errors by their tag. The two APIs have their own classes, as has each copy of the package. */

type Fields = Readonly<Record<string, unknown>>

/** Makes `instanceof` accept every error that has the tag and `fits`. A subclass keeps the usual test. */
export function recognizeByTag(
  Class: abstract new (...parameters: never) => Error,
  tag: string,
  fits: (error: Fields) => boolean = () => true
): void {
  Object.defineProperty(Class, Symbol.hasInstance, {
    value(this: unknown, value: Fields | null | undefined): boolean {
      if (this === Class && value?._tag === tag && typeof value.message === "string" && fits(value)) return true
      return Function.prototype[Symbol.hasInstance].call(this, value)
    }
  })
}
