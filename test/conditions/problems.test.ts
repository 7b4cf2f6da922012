import { testCases } from "./Cases.ts"
import { PROBLEM_CASES } from "./ProblemCases.ts"

testCases(PROBLEM_CASES)
