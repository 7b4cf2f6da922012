/** Measures the bytes that the product and its dependencies allocate on V8's heap. The contents of buffers are not on that heap. */
import type { HeapProfiler } from "node:inspector"
import { inspect } from "../../support/CallCount.ts"

const TESTS = new URL("../..", import.meta.url).href
const SAMPLE_BYTES = 512

/** Returns the bytes by function. The bytes of built-in functions and of `Prng`, which the simulator uses, count for the caller. */
export const allocationsOf = (work: () => void): ReadonlyMap<string, number> => {
  const { session, post } = inspect()
  post("HeapProfiler.startSampling", {
    samplingInterval: SAMPLE_BYTES,
    includeObjectsCollectedByMajorGC: true,
    includeObjectsCollectedByMinorGC: true
  })
  work()
  const { profile } = post("HeapProfiler.stopSampling") as HeapProfiler.StopSamplingReturnType
  session.disconnect()
  const bytes = new Map<string, number>()
  const visit = ({ callFrame, selfSize, children }: HeapProfiler.SamplingHeapProfileNode, caller?: string): void => {
    const { url, functionName, lineNumber } = callFrame
    const name = url.startsWith(TESTS) ? undefined : `${url.split("/").at(-1)}:${lineNumber + 1} ${functionName}`
    const owner = url.startsWith("file:") && !url.endsWith("/Prng.ts") ? name : caller
    if (owner !== undefined) bytes.set(owner, (bytes.get(owner) ?? 0) + selfSize)
    for (const child of children) visit(child, owner)
  }
  visit(profile.head)
  return bytes
}
