const fake = require("./nodeClock.cjs")

fake.install()
Math.random = () => 0
require("./scenarios.cjs")(require("node:test").test, fake)
