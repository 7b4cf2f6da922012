/**
 * Loads C functions that the process contains but Node does not expose, on 64-bit Linux.
 *
 * `node:ffi` is experimental and available from Node 26.1. It may also be forbidden (`--no-experimental-ffi`, the
 * permission model), so every caller must work without it.
 */
import type * as Ffi from "node:ffi"

/** The architectures on which `off_t` and `size_t` have 64 bits. */
const ARCHITECTURES: ReadonlyArray<string> = ["x64", "arm64"]

/** Returns a function that runs `load` on its first call, and returns its result, or undefined if that failed. */
export const fromCLibrary = <A>(load: (ffi: typeof Ffi) => A | undefined): (() => A | undefined) => {
  let found: { readonly value: A | undefined } | undefined
  return () => {
    found ??= {
      value: process.platform === "linux" && ARCHITECTURES.includes(process.arch) ? attempt(load) : undefined
    }
    return found.value
  }
}

const attempt = <A>(load: (ffi: typeof Ffi) => A): A | undefined => {
  const { emitWarning } = process
  // Suppress the warning that the module is experimental, because users cannot act on it.
  process.emitWarning = () => {}
  try {
    return load(process.getBuiltinModule("node:ffi"))
  } catch {
    // `node:ffi` is not available in this Node version, or is not allowed.
    return undefined
  } finally {
    process.emitWarning = emitWarning
  }
}
