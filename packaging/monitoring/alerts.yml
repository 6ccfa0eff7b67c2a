# Alert rules for Prometheus. They expect the scrape job of docs/monitoring.md, named strowger.
# `severity` is page where somebody cannot call or soon will not, and ticket where it can wait for
# the next morning.
groups:
  - name: strowger
    rules:
      # The exchange itself.
      - alert: StrowgerCriticalAlarm
        expr: max by (job) (strowger_alarms{severity="critical"}) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} critical alarms"
          description: "`strowger alarm list` says what is wrong and what to do."
      - alert: StrowgerAlarm
        expr: max by (job) (strowger_alarms{severity="warning"}) > 0
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value }} warnings for an hour"
          description: "`strowger alarm list` says what is wrong and what to do."
      - alert: StrowgerNodeDown
        expr: max by (job) (strowger_nodes{state="down"}) > 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} nodes are down"
          description: "Others have their calls. `strowger node list` names them; start them again."
      - alert: StrowgerNoSpareNode
        expr: max by (job) (sum without (state) (strowger_nodes)) == 2
        for: 1h
        labels: { severity: ticket }
        annotations:
          summary: "the exchange has two nodes, and stops when either fails"
          description: "Let a third machine join: `strowger node invite`."
      - alert: StrowgerNodeSilent
        expr: up{job="strowger"} == 0
        for: 2m
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} gives no metrics"
          description: "Its daemon has ended, its machine is off, or the token or certificate that Prometheus uses is wrong."
      - alert: StrowgerNoLeader
        expr: sum by (job) (strowger_leader) != 1
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "{{ $value }} nodes lead instead of one"
          description: "Without a majority of the nodes no new calls are taken. Start the nodes that are down."
      - alert: StrowgerDiskFillsUp
        expr: predict_linear(strowger_disk_free_bytes[6h], 86400) < 0
        for: 30m
        labels: { severity: ticket }
        annotations:
          summary: "the disk of {{ $labels.instance }} will be full within a day"
          description: "A node with a full disk takes no calls."
      - alert: StrowgerClockOff
        expr: abs(strowger_clock_offset_seconds) > 0.25
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "the clock of {{ $labels.instance }} is off by {{ $value | humanizeDuration }}"
          description: "Set up time synchronisation on that machine."
      - alert: StrowgerCommitsSlow
        expr: >-
          histogram_quantile(0.99, sum by (job, le) (rate(strowger_commit_seconds_bucket[5m]))) > 0.25
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "one of a hundred commands takes longer than {{ $value | humanizeDuration }}"
          description: "Phones wait that long for an answer. Look at the disks and at the network between the nodes."
      - alert: StrowgerStateBroken
        expr: increase(strowger_invariant_breaches_total[10m]) > 0
        labels: { severity: page }
        annotations:
          summary: "{{ $labels.instance }} has found its state broken"
          description: "See docs/errors/SW0406.md."

      # Lines to carriers.
      - alert: StrowgerTrunkDown
        expr: min by (job, trunk) (strowger_trunk_up) == 0
        for: 1m
        labels: { severity: page }
        annotations:
          summary: "trunk {{ $labels.trunk }} does not answer"
          description: "No calls go over it. `strowger trunk show {{ $labels.trunk }}` names its destinations."
      - alert: StrowgerTrunkNearlyFull
        expr: >-
          max by (job, trunk) (strowger_trunk_channels_in_use)
          / max by (job, trunk) (strowger_trunk_channels) > 0.9
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "trunk {{ $labels.trunk }} has {{ $value | humanizePercentage }} of its channels in use"
          description: "Further callers will hear that the line is busy."

      # Sound.
      - alert: StrowgerSoundBad
        expr: >-
          sum by (job, kind) (rate(strowger_sound_mos_bucket{le="3.6"}[10m]))
          / sum by (job, kind) (rate(strowger_sound_mos_count[10m])) > 0.2
          and sum by (job, kind) (increase(strowger_sound_mos_count[10m])) > 120
        for: 5m
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanizePercentage }} of what comes from far ends ({{ $labels.kind }}) sounds bad"
          description: "`strowger call list` has the score of each call. See docs/errors/SW0637.md."

      # Callers.
      - alert: StrowgerCallersNotServed
        expr: >-
          max by (job, tenant, queue) (min_over_time(strowger_queue_waiting[10m])) > 0
          and max by (job, tenant, queue) (increase(strowger_queue_answered_total[10m])) == 0
        labels: { severity: page }
        annotations:
          summary: "nobody has answered queue {{ $labels.queue }} for ten minutes"
          description: "{{ $value }} callers wait. `strowger agent list` says who is at work."
      - alert: StrowgerCallersGiveUp
        expr: >-
          max by (job, tenant, queue) (increase(strowger_queue_abandoned_total[30m]))
          / max by (job, tenant, queue) (increase(strowger_queue_offered_total[30m])) > 0.2
          and max by (job, tenant, queue) (increase(strowger_queue_offered_total[30m])) > 10
        labels: { severity: ticket }
        annotations:
          summary: "{{ $value | humanizePercentage }} of the callers of {{ $labels.queue }} give up"
          description: "`strowger cdr list --gave-up --queue {{ $labels.queue }}` lists them."

      # Strangers.
      - alert: StrowgerPasswordsGuessed
        expr: increase(strowger_logins_failed_total[10m]) > 200 or strowger_banned_sources > 0
        for: 10m
        labels: { severity: ticket }
        annotations:
          summary: "somebody guesses passwords at {{ $labels.instance }}"
          description: "See docs/errors/SW0310.md. The log names the sources."
