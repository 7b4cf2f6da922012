import { testCases } from "./Cases.ts"
import { SETTING_CASES } from "./SettingCases.ts"

testCases(SETTING_CASES)
