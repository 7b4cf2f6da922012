require("./scenarios.cjs")(require("node:test").test, require("./nodeClock.cjs"))
Math.random = () => 0.5
