/** Caches compiled sources between test files, which halves the time that each one needs to load the server. */
import { enableCompileCache, flushCompileCache } from "node:module"
import { resolve } from "node:path"
import { afterAll } from "vitest"
import "./cachedResolution.ts"

// `test/ci/Steps.ts` puts the same folder in NODE_COMPILE_CACHE, for the processes that tests start.
enableCompileCache(resolve(import.meta.dirname, "../../node_modules/.cache/test-compile"))
// Node writes the cache on exit, but Vitest kills its workers.
afterAll(() => flushCompileCache())
