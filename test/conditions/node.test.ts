import { testCases } from "./Cases.ts"
import { NODE_CASES } from "./NodeCases.ts"

testCases(NODE_CASES)
