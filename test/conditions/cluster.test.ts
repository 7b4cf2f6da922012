import { testCases } from "./Cases.ts"
import { CLUSTER_CASES } from "./ClusterCases.ts"

testCases(CLUSTER_CASES)
