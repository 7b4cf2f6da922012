/** Recognizes the queue's errors by their tag. The two APIs have their own classes, as has each copy of the package. */

type Fields = Readonly<Record<string, unknown>>

/** Makes `instanceof` accept every error that has the tag and `fits`. A subclass keeps the usual test. */
export function recognizeByTag(
  Class: abstract new (...parameters: never) => Error,
  tag: string,
  fits: (error: Fields) => boolean = () => true
): void {
  Object.defineProperty(Class, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      // A handler's result is tested too. It may be a proxy that throws if a field is missing.
      const fields: Fields = Object(value)
      const hasTag = this === Class && "_tag" in fields && fields._tag === tag
      if (hasTag && typeof fields.message === "string" && fits(fields)) return true
      return Function.prototype[Symbol.hasInstance].call(this, value)
    }
  })
}
