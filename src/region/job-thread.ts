/** The entry point of the thread that compacts stores and gathers checkpoints. */
import { GATHER_JOB } from '../partition/index.ts';
import { serveJobs } from '../runtime/index.ts';
import { COMPACTION_JOB } from '../store/index.ts';

serveJobs([COMPACTION_JOB, GATHER_JOB]);
