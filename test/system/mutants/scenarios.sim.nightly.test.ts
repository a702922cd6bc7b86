// The real code passes the scenario of every mutant. These tests find the product's faults, so each scenario
// runs every night, and only its second seed rotates.
import { rotatingShare } from '../../kit/index.mjs'
import { testScenariosOf } from '../../simulation/mutant-tests.ts'
import { MUTANTS } from '../../simulation/mutants/index.ts'

const names = MUTANTS.map(({ name }) => name)

testScenariosOf(names, [1])
testScenariosOf(rotatingShare(names, 4), [2])
