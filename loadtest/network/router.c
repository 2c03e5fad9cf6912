/*
 * Passes IPv4 packets between TUN devices, with a delay and a loss for each direction of a link.
 * It stands in for netem, which many kernels lack. The packets of one direction stay in order.
 *
 * `router PREFIX HOST...` creates the device PREFIX-HOST for each HOST, which is the last byte of
 * an address. It ends with its input, whose lines are:
 *
 *   FROM TO DELAY_US LOSS   sets one direction; LOSS is from 0 to 1
 *   ?                       prints one line of JSON: [[FROM, TO, TCP payload bytes, SYNs], ...]
 */
#define _GNU_SOURCE
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

enum { HOSTS_MAX = 16, PACKET_BYTES_MAX = 2048, READS_MAX = 64, IDLE_US = 500000 };

struct packet {
  struct packet *next;
  int64_t due_us;
  size_t size;
  unsigned char bytes[];
};

struct link {
  int delay_us;
  double loss;
  /* Of what was sent, whether or not it was then lost. */
  unsigned long long payload_bytes, syns;
  struct packet *first, *last;
};

/* Ports count from 1. Port 0 is the standard input, and in `port_of` an unknown host. */
static int ports, host_of[HOSTS_MAX + 1], port_of[256];
static struct pollfd inputs[HOSTS_MAX + 1];
static struct link links[HOSTS_MAX + 1][HOSTS_MAX + 1];

static void fail(const char *what) {
  perror(what);
  exit(1);
}

static int64_t now_us(void) {
  struct timespec time;
  clock_gettime(CLOCK_MONOTONIC, &time);
  return (int64_t)time.tv_sec * 1000000 + time.tv_nsec / 1000;
}

static void add_port(const char *prefix, unsigned char host) {
  struct ifreq request = {.ifr_flags = IFF_TUN | IFF_NO_PI};
  snprintf(request.ifr_name, IFNAMSIZ, "%s-%d", prefix, host);
  int device = open("/dev/net/tun", O_RDWR | O_NONBLOCK);
  if (device < 0 || ioctl(device, TUNSETIFF, &request) != 0) fail("/dev/net/tun");
  port_of[host] = ++ports;
  host_of[ports] = host;
  inputs[ports] = (struct pollfd){.fd = device, .events = POLLIN};
}

static void enqueue(int from, const unsigned char *bytes, size_t size) {
  struct iphdr ip;
  memcpy(&ip, bytes, sizeof ip);
  int to = port_of[ntohl(ip.daddr) & 0xff];
  if (ip.version != 4 || to == 0) return;
  struct link *link = &links[from][to];
  if (ip.protocol == IPPROTO_TCP) {
    struct tcphdr tcp;
    memcpy(&tcp, bytes + 4 * ip.ihl, sizeof tcp);
    link->payload_bytes += size - 4 * (ip.ihl + tcp.doff);
    link->syns += tcp.syn && !tcp.ack;
  }
  if (drand48() < link->loss) return;
  struct packet *packet = malloc(sizeof *packet + size);
  if (packet == NULL) fail("malloc");
  *packet = (struct packet){.due_us = now_us() + link->delay_us, .size = size};
  memcpy(packet->bytes, bytes, size);
  if (link->first == NULL) link->first = packet;
  else link->last->next = packet;
  link->last = packet;
}

static void receive(int from) {
  static unsigned char bytes[PACKET_BYTES_MAX];
  for (int reads = 0; reads < READS_MAX; reads++) {
    ssize_t size = read(inputs[from].fd, bytes, sizeof bytes);
    if (size <= 0) return;
    enqueue(from, bytes, size);
  }
}

/* Delivers the packets that are due, and returns when the next one is. */
static int64_t deliver(void) {
  int64_t time_us = now_us(), next_us = time_us + IDLE_US;
  for (int from = 1; from <= ports; from++) {
    for (int to = 1; to <= ports; to++) {
      struct link *link = &links[from][to];
      struct packet *packet;
      while ((packet = link->first) != NULL && packet->due_us <= time_us) {
        if (write(inputs[to].fd, packet->bytes, packet->size) < 0) fail("write");
        link->first = packet->next;
        free(packet);
      }
      if (packet != NULL && packet->due_us < next_us) next_us = packet->due_us;
    }
  }
  return next_us;
}

static void print_counts(void) {
  for (int from = 1; from <= ports; from++) {
    for (int to = 1; to <= ports; to++) {
      struct link *link = &links[from][to];
      printf("%c[%d,%d,%llu,%llu]", from == 1 && to == 1 ? '[' : ',', host_of[from], host_of[to],
             link->payload_bytes, link->syns);
    }
  }
  puts("]");
  fflush(stdout);
}

static void read_command(void) {
  char line[100];
  unsigned char from, to;
  int delay_us;
  double loss;
  if (fgets(line, sizeof line, stdin) == NULL) exit(0);
  if (sscanf(line, "%hhu %hhu %d %lf", &from, &to, &delay_us, &loss) == 4) {
    links[port_of[from]][port_of[to]].delay_us = delay_us;
    links[port_of[from]][port_of[to]].loss = loss;
  } else {
    print_counts();
  }
}

int main(int count, char **words) {
  if (count < 3 || count - 2 > HOSTS_MAX) return 64;
  for (int at = 2; at < count; at++) add_port(words[1], atoi(words[at]));
  /* A real network does not slow down when its hosts are busy. */
  setpriority(PRIO_PROCESS, 0, -10);
  prctl(PR_SET_TIMERSLACK, 1000);
  /* ppoll would not see lines that wait in a buffer. */
  setbuf(stdin, NULL);
  inputs[0] = (struct pollfd){.fd = STDIN_FILENO, .events = POLLIN};
  for (;;) {
    int64_t next_us = deliver(), wait_us = next_us - now_us();
    struct timespec wait = {.tv_nsec = wait_us > 0 ? wait_us * 1000 : 0};
    if (ppoll(inputs, ports + 1, &wait, NULL) <= 0) continue;
    if (inputs[0].revents != 0) read_command();
    for (int from = 1; from <= ports; from++) {
      if (inputs[from].revents & POLLIN) receive(from);
    }
  }
}
