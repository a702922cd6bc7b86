// The real code passes the scenario of every mutant. These tests find the product's faults, so they do not rotate.
import { MUTANTS } from '@coppice/sim'
import { testScenariosOf } from '../../simulation/mutant-tests.js'

testScenariosOf(MUTANTS.map(({ name }) => name))
