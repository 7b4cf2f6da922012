/** Tests and simulators also check the invariants that are too costly for production. */
import { enableCostlyAssertions } from "../../packages/core/src/base/Assert.ts"

enableCostlyAssertions()
