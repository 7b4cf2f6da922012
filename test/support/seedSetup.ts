/** Property tests use a fixed seed, so the same code gets the same result. `SEED=7 npm test` tries other cases. */
import * as fc from "fast-check"

fc.configureGlobal({ seed: Number(process.env.SEED ?? 1) })
