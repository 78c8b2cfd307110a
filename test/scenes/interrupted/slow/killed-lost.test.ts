// @shards 2
import { describeKilled } from "../killing";
import { ON_LOST_MACHINES } from "../operations";
import { everywhere } from "../spread";

describeKilled(
    "an operation on a lost machine that is killed at any of its changes and run again @long",
    ON_LOST_MACHINES,
    everywhere,
);
