import { sample } from './fuzz.js'

sample(601, 30)
