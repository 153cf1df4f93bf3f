/* bug.h - planted bugs, which prove that tests and simulation find what they are for. In a normal
 * build each is the constant false, so that both branches always compile. Built with cmake
 * -DGANNET_BUGS=ON, one program has them all, and the environment variable GANNET_BUG names the one
 * that it plants. Use: `int rc = BUG(ACK_BEFORE_SYNC) ? 0 : file_sync(file);`
 *
 * The last column says who finds it, within ten minutes: `unit PROGRAM`, `sim SCENARIO SEEDS` with
 * about how many seeds it takes, or `chaos FAULT`; several with "; " between them. tests/run --bugs sees to it
 * that each does. A new bug needs only a row. */
#pragma once

#include <stdbool.h>

// clang-format off
#define BUG_TABLE(X)                                                                               \
    /* name, what is wrong, who finds it */                                                        \
    X(ACK_BEFORE_SYNC, "the log reports a batch durable before the sync", "sim log 1; sim cluster 3") \
    X(LOG_SYNC_LEFT_OUT, "the log writes into the page cache and doesn't sync", "sim log 1; chaos power-loss") \
    X(LEAF_EVERY_PATH, "a message takes every link of the cluster to a hub", "sim leaf 2") \
    X(LEAF_SHARED_ALWAYS, "each node of a spoke stores a message that its link brings", "sim leaf 2") \
    X(WHEEL_EARLY, "a deadline fires up to a tick early", "unit wheel_test") \
    X(LOG_TRIM_EARLY, "segments are used again before the floor is durable", "unit log_damage_test; sim log 2") \
    X(LOG_CUT_EARLY, "a torn tail takes a good batch with it", "unit log_damage_test; sim log 1") \
    X(LOG_VOTE_LOST, "the vote is forgotten at load", "unit log_test; sim log 1; sim cluster 40") \
    X(LOG_NEXT_NOT_MOVED, "a truncation does not move the next index", "unit log_test; sim log 1") \
    X(LOG_FLOOR_NOT_LOWERED, "entries that were cut still count as durable", "unit log_test; sim log 1") \
    X(ORIGIN_REPEAT, "a batch that was applied is applied again", "unit apply_test; sim node 3") \
    X(DEDUP_NOT_SAVED, "message ids are forgotten by a restart", "unit state_test; sim node 1") \
    X(ACK_FLOOR_BACK, "an ack out of order moves the floor back", "unit consumer_test") \
    X(REDELIVERY_LOST, "a redelivery isn't counted", "unit apply_consumer_test; sim node 1") \
    X(PURGE_NOT_COUNTED, "a purge leaves consumers' num_pending as it was", "unit apply_stream_test") \
    X(COPIES_NOT_AWAITED, "a stream drops messages that a mirror or source has not copied", "unit retention_test; sim node 4") \
    X(EXPECT_SEQ_OFF, "expected last sequence is compared with the next one", "unit apply_publish_test") \
    X(COMPARE_IGNORED, "an update of a key is taken whichever revision it expects", "unit apply_publish_test; chaos pause") \
    X(HOLD_OFF, "messages leave before their term and vote are durable", "sim cluster 20") \
    X(MATCH_OFF, "a follower's result claims its whole log, not what it shares with the leader", "sim cluster 400") \
    X(COMMIT_CLAMP_OFF, "a chunk carries a commit index beyond its end", "sim cluster 40") \
    X(DELAY_COUNTS_STANDBY, "a leader waits for any member's acknowledgement, not for a voters' majority", "unit guard_test") \
    X(APPLY_AT_APPEND, "a leader applies and acknowledges what only its own disk has", "sim cluster 1") \
    X(READ_WITHOUT_ROUND, "a read index is served without asking the voters", "sim cluster 20") \
    X(READ_ASKER_SUFFICES, "a leader takes itself and any node that asks for a read index as a majority", "unit read_index_test") \
    X(READ_WITHOUT_OWN_TERM, "a new leader serves read indexes before an entry of its own term is committed", "sim cluster 2") \
    X(LEASE_OUTLIVES_LEADER, "a new leader does not wait for the leases of its predecessor", "sim lease 15") \
    X(LEASE_READS_COMMITTED, "a lease holder reads at its commit index, not at its last stored entry", "sim lease 1") \
    X(LEASE_IGNORES_DRIFT, "a leader waits for a lease no longer than its holder uses it", "sim lease 15") \
    X(STAGE_BY_INDEX, "payloads are staged by index, and stay when the core refused the entry", "sim cluster 20") \
    X(RESEND_RENUMBERS, "a batch that is sent again gets a new number", "sim cluster 1") \
    X(TIMEOUT_NOW_KEPT, "a TimeoutNow that waited for writes is obeyed in a later term", "unit guard_test") \
    X(PROMOTE_BEFORE_REMOVE, "a node with a new disk is added beside what it was, which goes last", "unit membership_test; sim cluster 20") \
    X(CHANGE_WITHOUT_OWN_TERM, "a new leader changes members before an entry of its own term is committed", "unit membership_test; sim cluster 50") \
    X(AMNESIAC_VOTES, "an emptied node votes under its old id", "sim cluster 8") \
    X(ADOPT_WITHOUT_LOOKING, "a checkpoint replaces a log that has come as far meanwhile", "unit catchup_test") \
    X(ADOPT_FORGETS_TERM, "adopting a checkpoint forgets term and vote", "sim cluster 20") \
    X(RESULT_BEYOND_CHECKPOINT, "who adopted a checkpoint claims what lies behind it", "sim cluster 20") \
    X(STORE_STATE_BEFORE_DATA, "state is written before the data it refers to is flushed", "unit store_model_test; sim node 1") \
    X(STORE_FILES_BEFORE_STATE, "files are deleted before the state that dropped them is durable", "unit store_model_test") \
    X(STORE_NUMBERS_REUSED, "block numbers of orphans are used again", "unit store_model_test; sim node 3") \
    X(STORE_CLEANER_UNCONDITIONAL, "the cleaner moves also what is dead", "unit store_model_test") \
    X(MEND_INCOMPLETE, "a repaired block forgets what the peer's copy lacks", "unit damage_test") \
    X(CHECKPOINT_UNREAD, "a copy of the state is given away with blocks that are damaged", "unit damage_test") \
    X(BULK_AT_ONCE, "a rollup removes all its messages in one command", "unit work_test; sim bulk 1") \
    X(PURGE_COUNTS_DOWN, "a purge with keep counts down the messages that it removes", "unit purge_test; sim mixed 3") \
    X(ROLLUP_ACKED_EARLY, "a repeated rollup is acknowledged before its removal is complete", "unit bulk_test; sim mixed 1") \
    X(ACKS_PREPARE_ALL, "an ack that removes nothing prepares the removal of all pending messages", "unit needs_test; sim mixed 5") \
    X(PREPARE_STARTS_OVER, "the parts of a consumer's preparation restart each other without end", "unit needs_test; sim mixed 1") \
    X(MULTI_LAST_SKIPS_REPLACED, "a multi_last get omits a key that is replaced while the answer is sent", "unit direct_test; sim mixed 1") \
    X(RESTORE_CREATE_RULES, "a restore applies the rules for creating streams and consumers", "unit restore_rules_test; sim mixed 7") \
    X(RESTORE_DROPS_HELD, "a restored interest stream drops what it held for a copy that is restored later", "unit restore_rules_test; sim mixed 6") \
    X(EMPTIED_FORMS, "a node that lost its store forms a new cluster", "unit bootstrap_test") \
    X(GIVES_WAY_WITH_MORE, "a node joins a salvaged cluster that lacks its entries", "unit history_test; sim history 10") \
    X(FRONT_RESEND_APPLIED, "a request that a front sends again is carried out again", "sim front 3") \
    X(FRONT_OLD_EPOCH, "apply takes a command from a node that its front has left", "unit session_test; sim front 20") \
    X(ONE_SILENCE_SUFFICES, "a front counts as lost although some nodes hear it", "sim front 5") \
    X(WAITING_IGNORED, "ack_wait runs on while a delivery waits in its worker's queue", "sim front 1") \
    X(LOST_IGNORED, "the deliveries of a lost worker wait for ack_wait", "sim front 1") \
    X(UNSENT_IGNORED, "a delivery that never reached its front waits for ack_wait", "sim front 5") \
    X(LOST_WITHOUT_SETTING, "a closed connection repeats the deliveries of every consumer", "sim front 1") \
    X(FULL_DISK_TAKEN, "publishes are taken although the disks are full", "unit disk_watch_test") \
    X(EVICT_DIRTY, "a dirty page is evicted", "unit store_model_test")
// clang-format on

#define BUG_NUMBER(name, wrong, finder) BUG_NUMBER_##name,
enum bug_number { BUG_NONE, BUG_TABLE(BUG_NUMBER) BUG_COUNT };

#ifdef GANNET_BUGS
extern enum bug_number bug_planted; /* set before main */
#define BUG(name) (bug_planted == BUG_NUMBER_##name)
#else
#define BUG(name) false
#endif
