/** Recognizes the queue's errors by their tag. The two APIs have their own classes, as has each copy of the package. */

/** Makes `instanceof` accept every error with the tag. A subclass keeps the usual test. */
export function recognizeByTag(Class: abstract new (...parameters: never) => Error, tag: string): void {
  Object.defineProperty(Class, Symbol.hasInstance, {
    value(this: unknown, value: { readonly _tag?: unknown; readonly message?: unknown } | null | undefined): boolean {
      if (this === Class && value?._tag === tag && typeof value.message === "string") return true
      return Function.prototype[Symbol.hasInstance].call(this, value)
    }
  })
}
