# The control plane: three machines like this one have the last word on who is a member, and go on
# while one of them is away.
key_file: /etc/hivemind/cluster.key # made once with `hivemind keygen`, copied to every node
join: [10.0.0.1, 10.0.0.2, 10.0.0.3]
roles: [control]

# The same on all three machines. One of them founds the cluster when two are there; afterwards the
# line may stay or go.
control: {bootstrap: true}
