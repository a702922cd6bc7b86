// A link with a constant delay between two network namespaces, for kernels without netem. Node has neither the ioctl
// for tun devices nor timers below a millisecond.
//
//   delay-line DEVICE NAMESPACE_FILE NAMESPACE_FILE ONE_WAY_MICROSECONDS
//
// It creates DEVICE in both namespaces, prints a line, and runs until its standard input closes.
#define _GNU_SOURCE
#include <err.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <poll.h>
#include <sched.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <time.h>
#include <unistd.h>

enum { SLOTS = 4096, MTU = 9000, SECOND_NS = 1000000000 };

// The delay is constant, so the packets of both directions are due in the order of their arrival.
static struct slot {
  int64_t due_ns;
  int exit_fd;
  ssize_t length;
  char bytes[MTU];
} ring[SLOTS];
static uint64_t received, delivered;

static int64_t clock_ns(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (int64_t)time.tv_sec * SECOND_NS + time.tv_nsec;
}

static int create_device(const char *name, const char *namespace) {
  if (setns(open(namespace, O_RDONLY), CLONE_NEWNET) != 0) err(1, "cannot enter %s", namespace);
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  snprintf(request.ifr_name, IFNAMSIZ, "%s", name);
  int fd = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (fd < 0 || ioctl(fd, TUNSETIFF, &request) != 0) err(1, "cannot create %s", name);
  return fd;
}

static void receive(int entry_fd, int exit_fd, int64_t delay_ns) {
  for (; received - delivered < SLOTS; received++) {
    struct slot *slot = &ring[received % SLOTS];
    slot->length = read(entry_fd, slot->bytes, MTU);
    if (slot->length <= 0) return;
    slot->exit_fd = exit_fd;
    slot->due_ns = clock_ns() + delay_ns;
  }
}

// Returns the time until the next packet is due. A device that is down loses its packets, like any link.
static int64_t deliver(void) {
  for (; delivered < received; delivered++) {
    struct slot *slot = &ring[delivered % SLOTS];
    int64_t left_ns = slot->due_ns - clock_ns();
    if (left_ns > 0) return left_ns;
    write(slot->exit_fd, slot->bytes, slot->length);
  }
  return SECOND_NS;
}

int main(int count, char **args) {
  if (count != 5) errx(2, "expected a device, two namespaces and a delay");
  int a = create_device(args[1], args[2]);
  int b = create_device(args[1], args[3]);
  int64_t delay_ns = 1000 * atoll(args[4]);
  dprintf(STDOUT_FILENO, "created\n");
  struct pollfd watched[] = {{STDIN_FILENO, POLLIN, 0}, {a, POLLIN, 0}, {b, POLLIN, 0}};
  while (watched[0].revents == 0) {
    int64_t wait_ns = deliver();
    struct timespec timeout = {wait_ns / SECOND_NS, wait_ns % SECOND_NS};
    if (ppoll(watched, 3, &timeout, NULL) < 0) err(1, "cannot wait for packets");
    if (watched[1].revents != 0) receive(a, b, delay_ns);
    if (watched[2].revents != 0) receive(b, a, delay_ns);
  }
}
