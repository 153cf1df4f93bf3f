/* tool_doctor.h - `gannet doctor`: prints the findings (broker/monitor/status/findings.h) of a
 * running cluster or of a stopped node's store. */
#pragma once

/* Takes the words after `doctor`. Returns the exit status. */
int tool_doctor(int argc, char **argv);
