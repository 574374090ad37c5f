/* The lock of the commands that change the blocks of nginx, or the generated definitions. Without
 * it, one command would load a file that another command is about to undo. */
#pragma once

/* Waits up to a minute, as root. Returns the descriptor that holds the lock, or -1 after printing
 * an error. The holder must not wait for a start or a reload of the unit hivemind, which take the
 * lock too. */
[[nodiscard]] int hm_reload_lock_take();
