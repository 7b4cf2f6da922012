require("./scenarios.cjs")(require("node:test").test, require("./nodeClock.cjs"))
