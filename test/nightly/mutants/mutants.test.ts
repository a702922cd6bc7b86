// The simulator catches every mutant.
import { MUTANTS } from '@coppice/sim'
import { testMutants } from '../../simulation/mutant-tests.js'

testMutants(MUTANTS.map(({ name }) => name))
