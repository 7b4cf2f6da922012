import { ARCHIVE_CASES } from "./ArchiveCases.ts"
import { testCases } from "./Cases.ts"

testCases(ARCHIVE_CASES)
