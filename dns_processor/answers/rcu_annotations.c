/* Describes liburcu's grace periods to ThreadSanitizer, which cannot see the library's barriers.
 * Only builds with that sanitizer have this file. The linker redirects the calls (--wrap). */
#include <hivemind/base.h>

#include <sanitizer/tsan_interface.h>
#include <urcu/urcu-qsbr.h>

void __real_urcu_qsbr_quiescent_state(void);
void __real_urcu_qsbr_thread_offline(void);
void __real_urcu_qsbr_unregister_thread(void);
void __real_urcu_qsbr_synchronize_rcu(void);
void __real_urcu_qsbr_barrier(void);
void __real_urcu_qsbr_call_rcu(struct rcu_head *head, void (*function)(struct rcu_head *));

/* Synchronization objects. Readers never acquire them, so races between readers stay visible. */
static uint64_t grace_period;
static uint64_t finished_callbacks;

struct callback {
    struct rcu_head head;
    void (*function)(struct rcu_head *);
    struct rcu_head *argument;
};

void __wrap_urcu_qsbr_quiescent_state(void)
{
    __tsan_release(&grace_period);
    __real_urcu_qsbr_quiescent_state();
}

void __wrap_urcu_qsbr_thread_offline(void)
{
    __tsan_release(&grace_period);
    __real_urcu_qsbr_thread_offline();
}

void __wrap_urcu_qsbr_unregister_thread(void)
{
    __tsan_release(&grace_period);
    __real_urcu_qsbr_unregister_thread();
}

void __wrap_urcu_qsbr_synchronize_rcu(void)
{
    __tsan_release(&grace_period);
    __real_urcu_qsbr_synchronize_rcu();
    __tsan_acquire(&grace_period);
}

void __wrap_urcu_qsbr_barrier(void)
{
    __tsan_release(&grace_period);
    __real_urcu_qsbr_barrier();
    __tsan_acquire(&finished_callbacks);
}

static void run_callback(struct rcu_head *head)
{
    struct callback *callback = caa_container_of(head, struct callback, head);
    __tsan_acquire(&grace_period);
    callback->function(callback->argument);
    hm_free(callback);
    __tsan_release(&finished_callbacks);
}

void __wrap_urcu_qsbr_call_rcu(struct rcu_head *head, void (*function)(struct rcu_head *))
{
    struct callback *callback = hm_alloc(1, sizeof *callback);
    *callback = (struct callback){.function = function, .argument = head};
    __tsan_release(&grace_period);
    __real_urcu_qsbr_call_rcu(&callback->head, run_callback);
}
