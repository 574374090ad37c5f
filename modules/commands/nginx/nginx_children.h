/* Recognizes the child processes of nginx's master process by their titles. */
#pragma once

/* Returns true if `pid` is a worker of `master_pid` that is not shutting down. */
[[nodiscard]] bool hm_nginx_is_active_worker(int pid, int master_pid);
/* Returns the process ID of the master's cluster node, or 0 if no such process is visible. */
[[nodiscard]] int hm_nginx_find_node_process(int master_pid);
