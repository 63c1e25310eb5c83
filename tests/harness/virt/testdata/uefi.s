# SPDX-License-Identifier: Apache-2.0
#
# A UEFI program. At its start and for each key, it increases a counter in the boot variable Boot7777. About once a second
# it prints a line on the serial port:
# "U", the end of the endorsement key's name, the TPM's count of resets, and the counter.
# The numbers are hexadecimal. It ignores the power button.
#
# It does not write all the time: if QEMU ends in a write, OVMF may rewrite its whole store, which takes too long without KVM.
#
# %r12 has the boot services, %r13 the runtime services, and %r14 the keyboard.
	.globl start
start:	sub $56, %rsp
	mov 96(%rdx), %r12
	mov 88(%rdx), %r13
	mov 48(%rdx), %r14
	xor %ecx, %ecx
	xor %edx, %edx
	xor %r8d, %r8d
	xor %r9d, %r9d
	call *256(%r12)		# SetWatchdogTimer
	lea tcg2_guid(%rip), %rcx
	xor %edx, %edx
	lea tcg2(%rip), %r8
	call *320(%r12)		# LocateProtocol
	lea name(%rip), %rcx
	lea global_guid(%rip), %rdx
	xor %r8d, %r8d
	lea size(%rip), %r9
	lea option(%rip), %rax
	mov %rax, 32(%rsp)
	call *72(%r13)		# GetVariable

write:	incl counter(%rip)
	lea name(%rip), %rcx
	lea global_guid(%rip), %rdx
	mov $7, %r8d		# not volatile, and always accessible
	mov size(%rip), %r9
	lea option(%rip), %rax
	mov %rax, 32(%rsp)
	call *88(%r13)		# SetVariable
print:	mov $'U', %al
	call put
	lea read_public(%rip), %r8
	call submit
	mov answer+2(%rip), %eax
	bswap %eax
	mov -4(%rbx,%rax), %eax	# the last four bytes, or the error code
	call number
	lea read_clock(%rip), %r8
	call submit
	mov 26(%rbx), %eax
	call number
	mov counter(%rip), %eax
	bswap %eax
	call number
	mov $'\n', %al
	call put
	mov $100, %ebx		# ticks of the firmware's timer
1:	hlt
	dec %ebx
	jnz 1b
	mov %r14, %rcx
	lea answer(%rip), %rdx
	call *8(%r14)		# ReadKeyStroke
	test %rax, %rax
	jz write
	jmp print

# submit sends the command at %r8 to the TPM, and leaves the address of the answer in %rbx.
submit:	sub $40, %rsp
	mov tcg2(%rip), %rcx
	movzbl 5(%r8), %edx
	mov $1024, %r9d
	lea answer(%rip), %rbx
	mov %rbx, 32(%rsp)
	call *24(%rcx)
	add $40, %rsp
	ret

# number prints a space and %eax, which is big-endian.
number:	bswap %eax
	mov %eax, %esi
	mov $' ', %al
	call put
	mov $8, %ecx
1:	rol $4, %esi
	mov %esi, %eax
	and $15, %eax
	lea digits(%rip), %rdx
	mov (%rdx,%rax), %al
	call put
	loop 1b
	ret

put:	mov $0x3f8, %dx
	out %al, %dx
	ret

	.data
digits:	.ascii "0123456789abcdef"
tcg2_guid:
	.long 0x607f766c, 0x42be7455, 0xd7e40b93, 0x0f72b26d
global_guid:
	.long 0x8be4df61, 0x11d293ca, 0xe0000daa, 0x8c2b0398
name:	.string16 "Boot7777"
	.balign 8
tcg2:	.quad 0
size:	.quad counter + 4 - option
option:	.long 0			# an inactive boot entry with an empty device path
	.short 4
	.string16 "x"
	.byte 0x7f, 0xff, 4, 0
counter:
	.long 0
read_public:			# of the handle at which swtpm_setup stores the key
	.byte 0x80, 1, 0, 0, 0, 14, 0, 0, 1, 0x73, 0x81, 1, 0, 1
read_clock:
	.byte 0x80, 1, 0, 0, 0, 10, 0, 0, 1, 0x81
answer:	.fill 8192		# it also makes the file large enough for QEMU's -kernel
