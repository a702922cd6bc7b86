// The simulator catches the mutants of the central safety rules, and a rotating share of the others.
import { rotatingShare } from '../../kit/index.mjs'
import { CENTRAL_MUTANTS, testMutants } from '../../simulation/mutant-tests.ts'
import { MUTANTS } from '../../simulation/mutants/index.ts'

const others = MUTANTS.map(({ name }) => name).filter((name) => !CENTRAL_MUTANTS.includes(name))

testMutants([...CENTRAL_MUTANTS, ...rotatingShare(others, 4)])
