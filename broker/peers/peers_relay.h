/* peers_relay.h - messages to and from the other nodes; for peers.c. Thread: loop. */
#pragma once

struct peers;

void peers_relay_open(struct peers *p);
void peers_relay_close(struct peers *p);
